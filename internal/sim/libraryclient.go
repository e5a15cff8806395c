package sim

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim/simbreaker"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

const admitAll = model.AdmitAll

// Options configure the library's client. The zero value of a field means the library's default.
type Options struct {
	Name       string // default "murmuration", or "local" if Standalone
	Standalone bool   // the client has no cluster
	Rules      budget.Rules
	Backoff    backoff.Backoff // except Failing, which comes from the cluster
	Breaker    simbreaker.Config

	MaxAttempts int
	GiveWay     bool // sheddable calls wait for critical-plus ones of other zones

	// These disable features, for comparison. Unshared ignores the pushbacks that other members
	// have received, and Unspread does not spread the backoff by the number of failing members.
	Unshared, Unspread bool
}

// Murmuration returns the strategy of this library. It applies throttling by advice, the
// concurrency limit, the local breaker, the retry budget and the backoff in the same order as
// packages failover, breaker and retry.
func Murmuration(o Options) Strategy {
	if o.Name == "" {
		o.Name = "murmuration"
		if o.Standalone {
			o.Name = "local"
		}
	}
	return Strategy{Name: o.Name, coordinated: !o.Standalone, yields: o.GiveWay, propagates: true, New: func(now time.Duration, e Env) Client {
		c := &libraryClient{env: e, m: e.member, rand: e.Rand, random: e.Rand.Float64, options: o, table: &e.member.tables[e.service]}
		c.resort.Begin(c.m.local(now))
		if e.Endpoints > 1 {
			c.rotation = e.Rand.Uint32()
		}
		var shared *upstream.Service
		if o.Standalone {
			shared = c.beginStandalone()
		} else {
			shared, c.eps = e.member.shared[e.service], e.member.eps[e.service]
		}
		c.account = budget.New(c.m.local(now), o.Rules, shared)
		if !o.Standalone && len(c.eps) > 0 {
			c.m.joinBudget(shared.Name(), c.account)
		}
		o := o
		o.Breaker.InGroup, o.Breaker.SoleEndpoint = true, len(c.eps) == 1 && o.Breaker.OpenTimeout == 0
		for _, ep := range c.eps {
			o.Breaker.Sequential = func(now time.Duration) bool {
				w := ep.LimiterState(now)
				return w.InFlight == 0 && w.AdmitRatio == 1
			}
			c.breakers = append(c.breakers, simbreaker.NewAt(c.m.local(now), o.Breaker, e.Rand, ep.Advice()))
		}
		for range e.Endpoints {
			c.inFlight = append(c.inFlight, upstream.NewInFlight())
		}
		c.streaks = make([]model.Streak, e.Endpoints)
		c.outcomes = make([]outlier.Stats, e.Endpoints)
		c.probes = make([]probing.Schedule, e.Endpoints)
		c.lost = make([]bool, e.Endpoints)
		c.latency = make([]quantile.Median, e.Endpoints)
		c.givenUp = make([]health.ResponseTracker, e.Endpoints)
		return c
	}}
}

// libraryClient is the library's client for one member and service.
type libraryClient struct {
	env      Env
	m        *Member
	rand     *rand.Rand
	random   func() float64 // draws from rand
	rotation uint32
	options  Options
	table    *balancer.Table
	eps      []*upstream.Endpoint
	breakers []*simbreaker.Breaker
	resort   balancer.EarlyProbeLimiter
	account  *budget.Budget
	latency  []quantile.Median
	givenUp  []health.ResponseTracker
	inFlight []*upstream.InFlight
	streaks  []model.Streak
	outcomes []outlier.Stats // how attempts ended, by endpoint
	outliers outlier.Local
	probes   []probing.Schedule
	lost     []bool // the last attempt did not reach the endpoint
}

// callState is the state that libraryClient keeps for a call between the methods of Client.
type callState struct {
	course       balancer.Picker
	tries        budget.Attempts
	step         balancer.Step // what Admit is to do
	sent         bool          // Retry has already carried out the step
	to           int           // the endpoint that the retry was allowed for
	pendingToken *pendingToken // nil unless that retry needs a token from the fleet
	counted      upstream.Attempt
	calls        *upstream.Calls // where the attempt is counted while it is in flight
	local        simbreaker.Ticket
	permit       limiter.Permit
	timeout      time.Duration // the attempt's timeout
}

func (c *libraryClient) Admit(now time.Duration, a *Attempt) bool {
	now = c.m.local(now)
	t := &a.state
	switch {
	case a.N == 1:
		*t = callState{course: balancer.Picker{}}
		t.step = t.course.Begin(c.table, c)
	case t.sent:
		t.sent = false
		a.Endpoint, a.Diverted = t.step.At, t.step.For == balancer.Diverted
		return true
	default: // after a wait
		if t.pendingToken != nil && !c.takePendingToken(now, t) {
			a.DoNotRetry = true
			return false
		}
		t.tries.BeginRetry()
		t.step = t.course.BeginRetry(c.table, c)
	}
	if t.step.For == balancer.RetryRefused || !c.carryOut(now, a, false) {
		t.tries.Refused(c.account)
		return false
	}
	a.Endpoint, a.Diverted = t.step.At, t.step.For == balancer.Diverted
	if t.step.For == balancer.EjectionProbe {
		a.Limit = c.table.ProbeTimeout(c, a.Endpoint, c.env.Timeout)
	}
	return true
}

// carryOut tries the endpoints that the balancer proposes until one admits the attempt. It returns
// false if none does. failed is true if the previous attempt has just failed.
func (c *libraryClient) carryOut(now time.Duration, a *Attempt, failed bool) bool {
	for t := &a.state; ; {
		if t.step.Do == balancer.Probe {
			if at := t.step.At; c.resort.Due(now) && c.breakers[at].ProbeEarly(now, c.eps[at].Advice()) {
				t.step.Do = balancer.Send
			} else {
				t.step = t.course.SkipProbe()
			}
		}
		if t.step.Do != balancer.Send {
			return false
		}
		before := t.tries
		if failed && t.step.For == balancer.Diverted {
			t.tries.Moved()
		}
		sent, refusal := c.try(now, a)
		a.DoNotRetry = refusal.Throttled()
		if sent {
			return true
		}
		t.tries = before
		failed = failed && t.step.For == balancer.Diverted // otherwise the attempt that has failed counts as taken over
		t.step = t.course.Refused(c.table, c, refusal)
	}
}

// try checks an attempt against the endpoint's advice, concurrency limit and local breaker.
func (c *libraryClient) try(now time.Duration, a *Attempt) (sent bool, by balancer.Refusal) {
	t := &a.state
	at, first, diverted := t.step.At, t.tries.Counted() == 1, t.step.For == balancer.Diverted
	ep := c.eps[at]
	adv, spread := ep.Advice(), c.rand.Uint32()
	t.timeout = c.attemptTimeout(a)
	if len(c.eps) > 1 && c.bypasses(now, at) {
		if first && !diverted {
			ep.Bypassed(a.Class, spread)
		}
		return false, by
	}
	gate := ep.Gate(now, adv, upstream.Request{Retry: !first && !diverted, Diverted: diverted, Spread: spread})
	switch {
	case gate == upstream.AsProbe:
	case gate == upstream.Rejected:
		if first && !diverted {
			ep.Refused(a.Class, spread>>16)
		}
		if adv.Outage.State == model.Failing { // treated like a refusal by the local breaker
			return false, by
		}
		return false, balancer.Refusal{By: adv.Source, Partial: true, Retry: !first || diverted}
	case diverted:
		if a.Until > 0 && a.Until-c.m.w.now <= c.latency[at].Value() {
			return false, by
		}
		if adv.Mode == coord.RetryNone || !adv.Advisory && adv.AdmitRatio < model.AdmitAll {
			return false, balancer.Refusal{By: adv.Source, Retry: true}
		}
	case !first:
		if !adv.AllowsRetries() {
			return false, balancer.Refusal{By: adv.Source, Retry: true}
		}
	case !adv.Advisory && adv.AdmitRatio < model.AdmitAll && !ep.AdmitClass(adv, a.Class, a.UserHash, spread):
		ep.Refused(a.Class, spread>>16)
		return false, balancer.Refusal{By: adv.Source, Partial: adv.AdmitRatio > 0}
	}
	asker := upstream.Request{Class: a.Class, UserHash: a.UserHash, Retry: !first && !diverted, Diverted: diverted, Probe: gate == upstream.AsProbe, OnlyEndpoint: len(c.eps) == 1, Timeout: t.timeout, Spread: c.rand.Uint32()}
	remaining, full := ep.Acquire(now, adv, asker)
	if full != limiter.None {
		if first && !diverted {
			ep.Refused(a.Class, spread>>16)
		}
		return false, balancer.Refusal{By: model.SourceLocal, Partial: true, Spike: full == limiter.Spike}
	}
	t.local = simbreaker.Ticket{}
	if !adv.ReplacesBreaker() {
		var ok bool
		allow := c.breakers[at].Allow
		if asker.Retry {
			allow = c.breakers[at].AllowRetry
		}
		if t.local, ok = allow(now, adv); !ok && (gate != upstream.AsProbe || c.options.Breaker.OpenTimeout != 0) {
			if first && !diverted {
				ep.RefusedByBreaker(a.Class, spread)
			}
			ep.Cancel(remaining)
			return false, by
		}
	}
	n := 1
	if diverted {
		n, spread = 0, c.rand.Uint32()
	} else if !first {
		n = 2
	}
	t.permit = remaining
	c.probes[at].Sent(now)
	t.counted = ep.SendClassed(adv, a.Class, t.timeout, n, spread)
	t.calls = c.inFlight[at].Begin()
	t.tries.Taken()
	if first && !diverted && t.tries.MarkFirstAttempt() {
		if a.Previous > 0 {
			c.account.NestedFirstAttempt(now, adv.Mode)
		} else {
			c.account.FirstAttempt(now, adv.Mode)
		}
	}
	return true, by
}

// attemptTimeout returns an attempt's timeout as package breaker computes it: the configured
// timeout, shortened to the caller's deadline.
func (c *libraryClient) attemptTimeout(a *Attempt) time.Duration {
	if a.Until == 0 {
		return c.env.Timeout
	}
	return min(c.env.Timeout, max(a.Until-c.m.w.now, 100*time.Millisecond))
}

func (c *libraryClient) End(now time.Duration, a *Attempt, o Outcome, took time.Duration) {
	now = c.m.local(now)
	e := model.AttemptResult{OK: o == OK, Excused: o == Failed && a.DownstreamFailed, TimedOut: o == TimedOut, CallerLeft: o == GivenUp}
	if o == OK {
		c.latency[a.Endpoint].Add(took)
		c.givenUp[a.Endpoint].AddLatency(took)
		c.givenUp[a.Endpoint].Succeeded(now)
	}
	if o == GivenUp {
		e.Overdue = c.givenUp[a.Endpoint].Overdue(now, took, c.eps[a.Endpoint].Advice().SlowFrom, health.TimeLimit{Timeout: c.env.Timeout, Configured: true, Cancelled: true})
	}
	outcome := e.Outcome()
	took = max(took-a.DownstreamWait, 0) // downstream time does not count against the endpoint
	t := &a.state
	c.eps[a.Endpoint].PushedBack(now, a.RetryAfter)
	t.counted.End(outcome, took)
	t.calls.End()
	c.streaks[a.Endpoint].Add(outcome)
	c.lost[a.Endpoint] = a.Unreached
	c.outcomes[a.Endpoint].Add(outcome, took)
	if c.outliers.Due(now) {
		c.detectOutliers(now)
	}
	if e.Excused {
		c.eps[a.Endpoint].RecordDownstreamFailure(now)
	}
	c.eps[a.Endpoint].Release(now, t.permit, outcome, took, t.timeout)
	if o == OK {
		c.account.Succeeded(&t.tries)
	}
	c.breakers[a.Endpoint].Done(now, t.local, outcome, c.eps[a.Endpoint].Advice())
	if outcome == model.Success {
		c.probes[a.Endpoint].Succeeded(now-took, probing.Repeatable)
	} else if outcome != model.Neutral {
		c.probes[a.Endpoint].Failed(now, probing.Failure{TimedOut: outcome == model.Slow, Opened: c.breakers[a.Endpoint].State(now, c.eps[a.Endpoint].Advice()) != simbreaker.Closed})
	}
}

func (c *libraryClient) Retry(now time.Duration, a *Attempt, o Outcome) (time.Duration, bool) {
	now = c.m.local(now)
	t := &a.state
	t.step = t.course.Failed(c.table, c, balancer.Failure{
		Unreached: a.Unreached, MayResend: !a.DoNotRetry && t.tries.MayMove(c.maxAttempts(a, nil), false, a.Unreached), Downstream: a.DownstreamFailed, NeedsToken: c.account.Hard(),
	})
	if t.step.Do == balancer.Send {
		if t.step.For == balancer.TakeOver {
			t.tries.Unreached()
		}
		if t.sent = c.carryOut(now, a, true); t.sent {
			return 0, true
		}
		t.tries.Untaken()
	}
	t.tries.Failed(true)
	if t.step.Do != balancer.Retry || !t.tries.More(c.maxAttempts(a, c.account)) {
		return 0, false
	}
	c.m.w.services[c.env.service].Count.RetriesWanted++
	next := t.course.Next(c.table, c)
	if !next.OK {
		a.DoNotRetry = next.At >= 0 && c.eps[next.At].Advice().InForce() // a refusal by the local breaker is not propagated upstream
		return 0, false
	}
	t.to = next.At
	if o == TimedOut && c.Slow(t.to) {
		return 0, false
	}
	want := budget.Retry{Mode: c.Retries(t.to), Failover: next.Failover, AfterTimeout: o == TimedOut}
	wait, verdict := t.tries.Decide(now, c.account, want, c.backoffInput(now, a, t.to), c.random)
	switch verdict {
	case budget.Allowed:
		if t.tries.Free() {
			c.m.w.services[c.env.service].Count.FreeRetries++
		}
	case budget.Unpaid:
		t.pendingToken = c.requestAfter(wait, want)
		return wait + tokenWait, true
	case budget.Exhausted:
		c.eps[t.to].Denied()
		a.DoNotRetry = true
	case budget.Off, budget.Suppressed:
		a.DoNotRetry = true
	case budget.NoTime:
	}
	return wait, verdict == budget.Allowed
}

// maxAttempts returns how many attempts a call may make. A call made for an upstream retry gets
// one.
func (c *libraryClient) maxAttempts(a *Attempt, account *budget.Budget) int {
	if a.Previous > 0 {
		return 1
	}
	return budget.MaxAttempts(c.options.MaxAttempts, account)
}

// backoffInput returns the inputs for the backoff delay before a retry at an endpoint.
func (c *libraryClient) backoffInput(now time.Duration, a *Attempt, at int) backoff.Delay {
	adv := c.eps[at].Advice()
	p := backoff.Delay{Backoff: c.options.Backoff, Latency: c.latency[at].Value(), Remaining: backoff.NoDeadline}
	if a.Until > 0 {
		p.Remaining = a.Until - c.m.w.now - p.Latency
	}
	if at == a.Endpoint {
		p.RetryAfter = a.RetryAfter
	}
	if !c.options.Unshared {
		p.SharedPause = adv.Pushback(now)
	}
	if !c.options.Unspread {
		p.Backoff.Failing = adv.FailingMembers
	}
	if c.eps[at].LimiterState(now).Unresponsive { // set last, since the remaining time must not depend on it
		p.Latency = 2 * c.env.Timeout
	}
	return p
}
