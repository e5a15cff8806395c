package upstream

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// Endpoint is a member's state for one endpoint of a service: the counters that it reports and the
// advice that it follows. All methods are safe for concurrent use. A nil Endpoint stands for "no
// cluster"; its methods count nothing and restrict nothing.
type Endpoint struct {
	service  *Service
	name     string
	advice   atomic.Pointer[model.Advice]
	timeout  atomic.Int64 // last attempt timeout in ns
	untimed  atomic.Bool  // timeout is derived from a deadline, or is the default
	implicit atomic.Bool  // stands for a service without breakers; see Service.Attempted
	patient  atomic.Int32 // long-lived attempts in flight; see Attempt.LongLived
	pushed   atomic.Int64 // see PushedBack
	users    atomic.Pointer[[]*User]
	classed  atomic.Pointer[classed]
	tallied  atomic.Pointer[tally] // nil until there is something to count
	named    atomic.Pointer[named] // nil until a failed response names a cause
	window   *limiter.Limiter      // the adaptive concurrency limit
	// first holds the counters of the first tag. The advice of that tag has no Counts, so that
	// endpoints can share one Advice value.
	first *counters

	mu     sync.Mutex // guards the fields below, publishing and changes of users
	sums   sums
	tagged model.TagCounts // the part of the sums that belongs to the present tag
	late   late
	quota  *quota // nil while there is none
	own    own
	recent recentOutcomes
	listed *model.Advice // the advice as of the last logged decision; see skipLog
	unused bool          // all users have left
	ended  bool          // the endpoint is forgotten; later advice is ignored
}

func newEndpoint(s *Service, name string) *Endpoint {
	e := &Endpoint{service: s, name: name, first: new(counters), window: limiter.New()}
	e.advice.Store(noAdvice)
	return e
}

// Name returns the endpoint's name.
func (e *Endpoint) Name() string {
	if e == nil {
		return ""
	}
	return e.name
}

// Log returns the service's log, or nil on a nil Endpoint.
func (e *Endpoint) Log() *Log {
	if e == nil {
		return nil
	}
	return e.service.Log()
}

// Timing returns the Timing of the service, or nil on a nil Endpoint.
func (e *Endpoint) Timing() *Timing {
	if e == nil {
		return nil
	}
	return &e.service.timing
}

var noAdvice = &model.Advice{Phi: model.PhiFull}

// Advice returns the advice in force. It is never nil.
func (e *Endpoint) Advice() *model.Advice {
	if e == nil {
		return noAdvice
	}
	return e.advice.Load()
}

// Publish puts a in force and sets its Tag and Era. In shadow mode it only records a. The tagged
// counters restart from zero when the admit ratio changes. Only the cluster's driver calls Publish.
func (e *Endpoint) Publish(a model.Advice) {
	if e != nil {
		e.update(func(*model.Advice) model.Advice { return a })
	}
}

// republish publishes the cluster's last advice again, after a change of a local setting that
// affects it, such as shadow mode.
func (e *Endpoint) renew() {
	e.update(func(was *model.Advice) model.Advice { return *was.Given() })
}

// update changes the advice, and then notifies routing watchers, wait queues and observers.
func (e *Endpoint) update(next func(was *model.Advice) model.Advice) {
	was, is := e.change(next)
	if is.Routing != was.Routing {
		e.service.rerouted()
	}
	if is.Outage.EndsOutage(was.Outage) {
		e.window.RecordPeerRecovery()
		for _, q := range e.service.queues() {
			q.Recovered()
		}
	}
	e.observe()
}

// begin is Publish for a new endpoint that no caller can see yet. Its tags continue from a's.
func (e *Endpoint) begin(a model.Advice) {
	if a == Alone && e.service.InShadow() == 0 {
		e.advice.Store(&Alone)
		return
	}
	e.advice.Store(&model.Advice{Phi: model.PhiFull, Tag: a.Tag})
	e.change(func(*model.Advice) model.Advice { return a })
}

// change replaces the advice with the result of next. It returns the advice in force before and
// after the change.
func (e *Endpoint) change(next func(was *model.Advice) model.Advice) (was, is *model.Advice) {
	e.mu.Lock()
	defer e.mu.Unlock()
	was = e.advice.Load()
	if !e.ended {
		given := next(was)
		e.follow(was, &given)
	}
	return was, e.advice.Load()
}

// apply replaces the advice old with given. In shadow mode it installs standalone advice that
// refers to given. The caller must hold mu.
func (e *Endpoint) follow(old, given *model.Advice) {
	if given.Outage.State == model.Failing && e.tolerant() {
		given.Outage = model.Outage{}
	}
	if was := old.Given(); given.Phi == was.Phi {
		given.Tag, given.Counts = was.Tag, was.Counts
	} else {
		given.Tag, given.Counts = was.Tag+1, new(counters)
		e.collect(e.countsOf(was), &e.tagged, true)
		e.tagged = model.TagCounts{}
	}
	given.BeginFrom(old.Given())
	given.Cut = e.cut(given)
	a := given
	if e.service.InShadow() != 0 {
		a = alone(given)
	}
	if a.Era = old.Era; old.Binds() && !a.Binds() || a.Outage.EndsOutage(old.Outage) {
		a.Era++
	}
	if a.Outage.Down() && !old.Outage.Down() {
		e.tally().gate.reset()
	}
	e.refuse(a)
	burn := func(a *model.Advice) bool {
		return a.Outage.Down() || !a.Told && (a.Phi < model.PhiFull || a.RetryMode() == coord.RetryNone)
	}
	if was := cmp.Or(e.listed, old); !aside(was, a) {
		// The decision is logged before the advice is stored, so that a refused caller finds it.
		if d, ok := decision(e.name, was, a); ok {
			e.service.log.Add(d)
		}
		e.listed = a
	}
	if d, ok := avoiding(e.name, old, a); ok {
		e.service.log.Add(d)
	}
	e.advice.Store(a)
	if burn(a) && !burn(old) {
		e.service.burns.Add(1)
	}
}

// prepareRefusals creates the errors for the first attempts that the advice refuses, so that
// refusing a call does not allocate.
func (e *Endpoint) refuse(a *model.Advice) {
	f := e.service.refusal.Load()
	if f == nil || (a.Told || a.Phi == model.PhiFull) && !a.Outage.Down() {
		return
	}
	a.Look = e.Look(clock.Now())
	if a.Cut == (model.Cut{}) {
		a.Refusal, a.Refusals = (*f)(e.service.name, e.name, a, criticality.Critical), nil
		return
	}
	a.Refusal, a.Refusals = nil, new([criticality.Classes]error)
	for i, q := range a.Cut {
		if q < model.PhiFull {
			a.Refusals[i] = (*f)(e.service.name, e.name, a, criticality.CriticalPlus+criticality.Class(i))
		}
	}
}

// CountDemand counts a first attempt that the caller wants to send, and that is counted neither as
// sent nor as refused. spread selects a counter shard; it can be any number that varies between
// calls.
func (e *Endpoint) Wanted(spread uint32) {
	if e == nil {
		return
	}
	c := e.countsOf(e.advice.Load()).shard(spread)
	if c.calls.Add(1 << wantedShift); c.retired.Load() {
		e.collectRetired(c)
	}
}

// CountSpilloverDemand counts a call whose first attempt failed or was throttled at this endpoint,
// its preferred one.
func (e *Endpoint) Needed() {
	if e != nil {
		e.tally().need.Add(1)
	}
}

// Admit decides whether a first attempt may be sent at the admit ratio phi. r is uniformly random.
// Every attempt is admitted with probability phi, but admissions are spaced more evenly than
// independent draws would be. A cluster sends only a few probes per second, and chance should
// neither bunch them up nor leave long gaps.
//
// Each attempt adds a step to an accumulator, and is admitted if the sum passes a whole number. The
// average step is phi. Steps vary by half of that, so that no periodic traffic can synchronise with
// them. Above a ratio of 0.5, where gaps are rare, Admit makes an independent draw.
func (e *Endpoint) Admit(phi model.Phi, r uint32) bool {
	if e == nil || phi > model.PhiFull/2 {
		return model.Phi(r) < phi || phi == model.PhiFull
	}
	passed := &e.tally().passed
	if passed.Load() == 0 {
		passed.CompareAndSwap(0, uint64(r)|1) // a random start desynchronises the members
	}
	p := uint64(phi)
	step := p/2 + uint64(r)%(p+1+p&1) // phi on average
	sum := passed.Add(step)
	return sum>>16 != (sum-step)>>16
}

// Attempt is an in-flight attempt, with the counters that will receive its outcome. The zero
// Attempt counts nothing. It has four fields in four words, because every call passes one around
// and the compiler keeps no larger struct in registers.
type Attempt struct {
	endpoint *Endpoint
	counts   *counters
	timeout  time.Duration
	as       struct {
		retry   bool
		patient bool
		spared  int8 // in shadow mode, 1 + its class index if it would be refused; else 0
	}
}

// Send is SendClassed for a retry or, if retry is false, for an attempt whose demand is counted
// elsewhere.
func (e *Endpoint) Send(a *model.Advice, timeout time.Duration, retry bool, spread uint32) Attempt {
	if retry {
		return e.SendClassed(a, criticality.Critical, timeout, 2, spread)
	}
	return e.SendClassed(a, criticality.Critical, timeout, 0, spread)
}

// SendClassed counts an attempt that is about to be sent under the advice a. n is 1 for a first
// attempt, higher for a retry, and 0 for an attempt whose demand is counted elsewhere. For a first
// attempt it includes CountDemand and CountClass. timeout is the attempt's timeout, or 0 if it has
// none. spread is as for CountDemand.
func (e *Endpoint) SendClassed(a *model.Advice, c criticality.Class, timeout time.Duration, n int, spread uint32) Attempt {
	if e == nil {
		return Attempt{timeout: timeout}
	}
	if timeout <= 0 {
		timeout = coord.DefaultAttemptTimeout
	}
	if e.timeout.Load() != int64(timeout) {
		e.timeout.Store(int64(timeout))
	}
	at, word := Attempt{endpoint: e, counts: e.countsOf(a).shard(spread), timeout: timeout}, uint64(1)
	if at.as.retry = n > 1; n == 1 {
		word += 1 << wantedShift
		e.Classed(c, spread)
	}
	if a.Shadow == nil || !e.spares(a.Shadow, c, n > 1, spread) {
		at.counts.calls.Add(word) // if the counters were just retired, End collects this
	} else if at.as.spared = int8(criticality.Of(c)) + 1; n == 1 {
		e.Wanted(spread)
	}
	return at
}

// AttemptTimeout returns the configured timeout of attempts, or 0 if they have none.
func (e *Endpoint) AttemptTimeout() time.Duration {
	if e == nil || e.untimed.Load() {
		return 0
	}
	return time.Duration(e.timeout.Load())
}

// SetUntimed records whether attempts lack a timeout of their own, so that only their callers end
// them.
func (e *Endpoint) Untimed(is bool) {
	if e != nil && e.untimed.Load() != is {
		e.untimed.Store(is)
	}
}

// LongLived returns the attempt marked as a long poll, a stream or an upload. Such an attempt waits
// for events or for its caller by design, so it never counts as overdue while it is in flight.
func (at Attempt) Patient() Attempt {
	e := at.endpoint
	if e == nil {
		return at
	}
	at.as.patient = true
	if at.as.spared == 0 {
		e.patient.Add(1)
	}
	return at
}

// LongLived returns the number of long-lived attempts in flight.
func (e *Endpoint) Patient() int {
	if e == nil {
		return 0
	}
	return int(max(e.patient.Load(), 0))
}

// End counts how an attempt ended and how long it took.
func (at Attempt) End(o model.Outcome, took time.Duration) {
	e := at.endpoint
	if e == nil {
		return
	}
	if at.as.spared > 0 {
		e.spared(criticality.CriticalPlus+criticality.Class(at.as.spared-1), at.as.retry, o)
		return
	}
	if at.as.patient {
		e.patient.Add(-1)
	}
	c, a := at.counts, e.advice.Load()
	if a.Outage.State != model.NoOutage && o != model.Neutral && !a.Ordered() {
		e.tally().gate.working.Store(o == model.Success)
		e.tally().gate.timedOut.Store(o == model.Slow)
	}
	switch {
	case o == model.Success:
		c.ok.Add(okWord(took))
		if a = a.Given(); took > a.SlowFrom && a.SlowFrom > 0 {
			c.strained.Add(1)
		}
	case o == model.Neutral:
		c.neutral.Add(1)
	case o == model.Slow || took > at.timeout/2:
		c.failSlow.Add(1)
	default:
		c.failFast.Add(1)
	}
	if c.retired.Load() {
		e.collectRetired(c)
	}
	if at.as.retry && o != model.Neutral {
		if e.tally().retries.Add(1); o == model.Success {
			e.tally().retriesOK.Add(1)
		}
	}
}

// Sample is SampleAt with the present time.
func (e *Endpoint) Sample() model.Sample { return e.SampleAt(clock.Now()) }

// SampleAt reads the counters for a tick. Its totals never decrease from one call to the next. While
// there is traffic it must be called at least every few minutes (see okShift).
func (e *Endpoint) SampleAt(now time.Duration) model.Sample {
	if e == nil {
		return model.Sample{Phi: model.PhiFull}
	}
	defer e.observe()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.judgeQuota(now)
	s := e.read(now)
	e.late.note(now, &s, e.untimed.Load())
	if c := e.classed.Load(); c != nil {
		c.own.add(uint64(uint32(s.Totals.Demand)-e.own.seen[0].demand), c.read())
		s.Mix = c.own.last
	}
	e.own.note(now, &s.Totals)
	return s
}

// Peek reads the counters between two ticks, without advancing the per-tick history.
func (e *Endpoint) Glance(now time.Duration) model.Sample {
	if e == nil {
		return model.Sample{Phi: model.PhiFull}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.read(now)
}

// maxReportedTimeout caps the caller timeout that a member reports. A deadline may be days away.
const longestTold = 5 * time.Minute

// read reads the counters. The caller must hold mu.
func (e *Endpoint) read(now time.Duration) model.Sample {
	a := e.advice.Load().Given()
	s := model.Sample{Endpoint: e.name, Phi: a.Phi, Tag: a.Tag, Timeout: time.Duration(e.timeout.Load()), Ordered: a.Ordered(), Implicit: e.implicit.Load()}
	// Aggregators use the same estimate of the caller timeout as the limiter.
	if p := e.window.CallerTimeout(); p > 0 && e.untimed.Load() {
		s.Timeout = min(p, longestTold)
	}
	s.Sorts = a.Cut != model.Cut{}
	if c := e.classed.Load(); c != nil {
		s.Mix = c.own.last
	}
	t, all := cmp.Or(e.tallied.Load(), &noTally), &e.sums.attempts
	s.Totals.RetriesOK = t.retriesOK.Load() // read first, so that it never exceeds Retries
	s.Totals.Retries = t.retries.Load()
	s.Totals.ProbeDemand = t.gate.probeDemand()
	e.collectPresent()
	e.countOutcomes(now)
	s.Totals.Demand = e.sums.wanted + t.refused.Load() + t.byBreaker.Load()
	s.Totals.OK, s.Totals.OKLatency, s.Totals.FailSlow, s.Totals.FailFast = all.OK, all.OKLatency, all.FailSlow, all.FailFast
	s.Tagged = e.tagged
	s.Flow = model.Flow{Sent: all.Sent + e.sums.neutral, Need: t.need.Load(), Strained: e.sums.strained, Denied: t.denied.Load()}
	s.Flow.Waiting = all.Sent - min(all.Resolved()+uint64(e.Patient()), all.Sent)
	s.Flow.Late = e.late.count(now, s.Flow.Sent, s.Flow.Waiting)
	s.Pushback = e.pushback(now)
	if p := told(e, func(u *User) *model.Place { return u.place.Load() }); p != nil {
		s.Place = *p
	}
	if why := &a.Evidence; a.Phi < model.PhiFull && a.Source == model.SourceCluster {
		s.Grounds = model.Grounds{Failures: why.Failures, Outcomes: why.Outcomes, Window: max(now-a.AsOf, 0) + why.Window, Latency: why.Latency}
	}
	return s
}
