package health

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// halfOpen is a state machine that takes every attempt for a probe.
type halfOpen struct {
	Breaker
	configured bool // it refuses a probation
	probations int
}

func (*halfOpen) Enter(*model.Advice, *attempts.Terms, bool, time.Duration) (Pass, bool, error) {
	return nil, true, nil
}

func (b *halfOpen) BeginProbation() bool {
	b.probations++
	return !b.configured
}

// others says whether the group has another endpoint for calls and streams.
type others bool

func (o others) HasAlternative() bool { return bool(o) }

// probeCase is a probe at the only endpoint of a group, which usually responds within 100 ms.
type probeCase struct {
	*Record
	ctx     context.Context
	latency time.Duration
	lasts   time.Duration
	during  func(*Attempt)
}

func (c *probeCase) begin() *Attempt {
	at := new(Attempt)
	_ = at.Begin(c.ctx, attempts.Of(c.ctx), c.Record, First)
	return at
}

func TestWhichPendingProbeAdmitsCallsAgain(t *testing.T) {
	type change = func(*probeCase)
	latency := func(d time.Duration) change { return func(c *probeCase) { c.latency = d } }
	lasts := func(d time.Duration) change { return func(c *probeCase) { c.lasts = d } }
	during := func(f func(*Attempt)) change { return func(c *probeCase) { c.during = f } }
	deadline := func(d time.Duration) change {
		return func(c *probeCase) {
			ctx, cancel := context.WithTimeout(c.ctx, d)
			c.ctx, c.during = ctx, func(*Attempt) { cancel() }
		}
	}
	timed := func(f func(*attempts.Stopwatch)) change {
		return func(c *probeCase) {
			w := attempts.NewStopwatch(c.ctx, false)
			f(w)
			c.ctx = w
		}
	}
	failedAfter := func(d time.Duration, o model.Outcome) change {
		return func(c *probeCase) {
			at := c.begin()
			time.Sleep(d)
			at.endRestricted(nil)
			at.Outcome = o
			at.count(new(attempts.Result))
		}
	}
	longPoll := func(c *probeCase) { c.ctx = attempts.With(c.ctx, func(t *attempts.Terms) { t.LongPoll = true }) }
	uploading := (*attempts.Stopwatch).Stop
	for name, tc := range map[string]struct {
		changes []change
		want    bool
	}{
		"one at a fast endpoint does not":             {nil, false},
		"one at an unknown latency does":              {[]change{latency(0)}, true},
		"so does one at a slow endpoint":              {[]change{latency(6 * time.Second)}, true},
		"calls can wait for 5 s":                      {[]change{latency(5 * time.Second)}, false},
		"they can wait for an eighth of their time":   {[]change{latency(2 * time.Second), deadline(16 * time.Second)}, false},
		"they cannot wait for more":                   {[]change{latency(2 * time.Second), deadline(15 * time.Second)}, true},
		"a long poll does":                            {[]change{longPoll}, true},
		"so does an upload":                           {[]change{timed(uploading)}, true},
		"so does an open stream":                      {[]change{timed(func(w *attempts.Stopwatch) { w.Open.Store(true) })}, true},
		"an upload that was sent 0.5 s ago does not":  {[]change{timed(func(w *attempts.Stopwatch) { w.RestartAfter(1500 * time.Millisecond) })}, false},
		"nor does a wait for a connection":            {[]change{timed(func(w *attempts.Stopwatch) { w.Stop(); w.Connected = func() bool { return false } })}, false},
		"it must last for more than a second":         {[]change{longPoll, lasts(quickFailure)}, false},
		"it must not have ended":                      {[]change{longPoll, during(func(at *Attempt) { at.End(context.Background(), new(attempts.Result)) })}, false},
		"nor have panicked":                           {[]change{longPoll, during((*Attempt).Abandon)}, false},
		"it may follow a quick failure":               {[]change{failedAfter(quickFailure, model.Failure), longPoll}, true},
		"it must not follow a slow one":               {[]change{failedAfter(quickFailure+1, model.Failure), longPoll}, false},
		"nor a timeout":                               {[]change{failedAfter(0, model.Slow), longPoll}, false},
		"a slow response is no failure":               {[]change{failedAfter(2*time.Second, model.Neutral), longPoll}, true},
		"calls with another endpoint can wait for it": {[]change{longPoll, func(c *probeCase) { c.Group = others(true) }}, false},
		"a breaker without a group always waits":      {[]change{longPoll, func(c *probeCase) { c.Group = nil }}, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				machine := new(halfOpen)
				c := &probeCase{
					Record: &Record{Shared: upstream.NewService("svc").Endpoint("a"), Breaker: machine, Group: others(false)},
					ctx:    t.Context(), latency: 100 * time.Millisecond, lasts: 2 * time.Second, during: func(*Attempt) {},
				}
				for _, apply := range tc.changes {
					apply(c)
				}
				if c.latency > 0 {
					c.Evidence.AddLatency(c.latency)
				}
				c.during(c.begin())
				time.Sleep(c.lasts)
				c.begin()
				if got := machine.probations > 0; got != tc.want {
					t.Errorf("the breaker has begun %d probations", machine.probations)
				}
			})
		})
	}
}

func TestProbationExemptsFromTheSharedBreaker(t *testing.T) {
	outage := &model.Advice{Outage: model.Outage{State: model.Failing}}
	for _, configured := range []bool{false, true} {
		r := &Record{Shared: upstream.NewService("svc").Endpoint("a"), Breaker: &halfOpen{configured: configured}}
		r.pendingProbe.Store(new(pendingProbe))
		r.checkPendingProbe(time.Hour)
		if got := r.Shared.InOutage(time.Hour, outage); got != configured {
			t.Errorf("the breaker is configured: %v, and the outage applies: %v", configured, got)
		}
	}
}

func TestDownstreamTimeIsNoLatency(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := &probeCase{Record: &Record{Shared: upstream.NewService("svc").Endpoint("a"), Breaker: new(halfOpen)}, ctx: t.Context()}
		at := c.begin()
		at.Report = attempts.NewWaitReport(c.ctx)
		attempts.SetDownstreamTime(at.Report, 2*time.Second)
		time.Sleep(3 * time.Second)
		at.End(c.ctx, new(attempts.Result))
		if at.Took != time.Second {
			t.Errorf("the attempt took %v", at.Took)
		}
	})
}

func TestIsLateCut(t *testing.T) {
	now := clock.Now()
	old := now - evidence.RoutineCutAfter
	for name, tc := range map[string]struct {
		result attempts.Result
		want   bool
	}{
		"an old stream":        {attempts.Result{Mark: attempts.Mark{LostConnAt: old}}, true},
		"a younger one":        {attempts.Result{Mark: attempts.Mark{LostConnAt: old + 1}}, false},
		"one of unknown age":   {attempts.Result{}, false},
		"a stall":              {attempts.Result{Mark: attempts.Mark{LostConnAt: old}, TimedOut: true}, false},
		"a body with a length": {attempts.Result{Mark: attempts.Mark{LostConnAt: old, Truncated: true}}, false},
	} {
		if got := IsLateCut(&tc.result, now); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
