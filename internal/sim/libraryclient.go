package sim

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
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

const admitAll = model.PhiFull

// Options configure the library's client. The zero value of a field means the library's default.
type Options struct {
	Name    string // default "murmuration", or "local" if Standalone
	Alone   bool   // the client has no cluster
	Rules   budget.Rules
	Backoff backoff.Backoff // except Failing, which comes from the cluster
	Breaker simbreaker.Config

	MaxAttempts int
	GiveWay     bool // sheddable calls wait for critical-plus ones of other zones

	// These disable features, for comparison. Unshared ignores the pushbacks that other members
	// have received, and Unspread does not spread the backoff by the number of failing members.
	Unshared, Unspread bool
}

// Murmuration returns the strategy of this library. It applies throttling by advice, the
// concurrency limit, the local breaker, the retry budget and the backoff in the same order as
// packages failover, breaker and retry.
func Ours(o Options) Strategy {
	if o.Name == "" {
		o.Name = "murmuration"
		if o.Alone {
			o.Name = "local"
		}
	}
	return Strategy{Name: o.Name, coordinated: !o.Alone, yields: o.GiveWay, propagates: true, New: func(now time.Duration, e Env) Client {
		c := &ours{env: e, m: e.member, rand: e.Rand, random: e.Rand.Float64, options: o, table: &e.member.tables[e.service]}
		c.resort.Begin(c.m.local(now))
		if e.Endpoints > 1 {
			c.rotation = e.Rand.Uint32()
		}
		var shared *upstream.Service
		if o.Alone {
			shared = c.beginStandalone()
		} else {
			shared, c.eps = e.member.shared[e.service], e.member.eps[e.service]
		}
		c.account = budget.NewAccount(c.m.local(now), o.Rules, shared)
		if !o.Alone && len(c.eps) > 0 {
			c.m.joinBudget(shared.Name(), c.account)
		}
		o := o
		o.Breaker.InGroup, o.Breaker.SoleEndpoint = true, len(c.eps) == 1 && o.Breaker.OpenTimeout == 0
		for _, ep := range c.eps {
			o.Breaker.Sequential = func(now time.Duration) bool {
				w := ep.Window(now)
				return w.UnderWay == 0 && w.Through == 1
			}
			c.breakers = append(c.breakers, simbreaker.NewAt(c.m.local(now), o.Breaker, e.Rand, ep.Advice()))
		}
		for range e.Endpoints {
			c.inFlight = append(c.inFlight, upstream.NewUnderWay())
		}
		c.streaks = make([]model.Streak, e.Endpoints)
		c.outcomes = make([]outlier.Calls, e.Endpoints)
		c.lost = make([]bool, e.Endpoints)
		c.latency = make([]quantile.Median, e.Endpoints)
		c.givenUp = make([]health.GivenUp, e.Endpoints)
		return c
	}}
}

// libraryClient is the library's client for one member and service.
type ours struct {
	env      Env
	m        *Member
	rand     *rand.Rand
	random   func() float64 // draws from rand
	rotation uint32
	options  Options
	table    *balancer.Table
	eps      []*upstream.Endpoint
	breakers []*simbreaker.Breaker
	resort   balancer.Resort
	account  *budget.Account
	latency  []quantile.Median
	givenUp  []health.GivenUp
	inFlight []*upstream.UnderWay
	streaks  []model.Streak
	outcomes []outlier.Calls // how attempts ended, by endpoint
	outliers outlier.Own
	lost     []bool // the last attempt did not reach the endpoint
}

// callState is the state that libraryClient keeps for a call between the methods of Client.
type callState struct {
	course       balancer.Course
	tries        budget.Tries
	step         balancer.Step // what Admit is to do
	sent         bool          // Retry has already carried out the step
	to           int           // the endpoint that the retry was allowed for
	pendingToken *pendingToken // nil unless that retry needs a token from the fleet
	counted      upstream.Attempt
	calls        *upstream.Calls // where the attempt is counted while it is in flight
	local        simbreaker.Ticket
	permit       limiter.Sent
	timeout      time.Duration // the attempt's timeout
}

func (c *ours) Admit(now time.Duration, a *Attempt) bool {
	now = c.m.local(now)
	t := &a.state
	switch {
	case a.N == 1:
		*t = callState{course: balancer.Course{}}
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
		t.tries.Waited()
		t.step = t.course.Waited(c.table, c)
	}
	if t.step.For == balancer.InVain || !c.carryOut(now, a, false) {
		t.tries.Refused(c.account)
		return false
	}
	a.Endpoint, a.Diverted = t.step.At, t.step.For == balancer.Diverted
	if t.step.For == balancer.Trial {
		a.Limit = c.table.Patience(c, a.Endpoint, c.env.Timeout)
	}
	return true
}

// carryOut tries the endpoints that the balancer proposes until one admits the attempt. It returns
// false if none does. failed is true if the previous attempt has just failed.
func (c *ours) carryOut(now time.Duration, a *Attempt, failed bool) bool {
	for t := &a.state; ; {
		if t.step.Do == balancer.Probe {
			if at := t.step.At; c.resort.Due(now) && c.breakers[at].ProbeEarly(now, c.eps[at].Advice()) {
				t.step.Do = balancer.Send
			} else {
				t.step = t.course.Unprobed()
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
		a.DoNotRetry = refusal.Dims()
		if sent {
			return true
		}
		t.tries = before
		failed = failed && t.step.For == balancer.Diverted // otherwise the attempt that has failed counts as taken over
		t.step = t.course.Refused(c.table, c, refusal)
	}
}

// try checks an attempt against the endpoint's advice, concurrency limit and local breaker.
func (c *ours) try(now time.Duration, a *Attempt) (sent bool, by balancer.Refusal) {
	t := &a.state
	at, first, diverted := t.step.At, t.tries.Try() == 1, t.step.For == balancer.Diverted
	ep := c.eps[at]
	adv, spread := ep.Advice(), c.rand.Uint32()
	t.timeout = c.attemptTimeout(a)
	gate := ep.Gate(now, adv, upstream.Asker{Retry: !first && !diverted, Diverted: diverted, Spread: spread})
	switch {
	case gate == upstream.AsProbe:
	case gate == upstream.Rejected:
		if first && !diverted {
			ep.Refused(a.Class, spread>>16)
		}
		if adv.Outage.State == model.Failing { // treated like a refusal by the local breaker
			return false, by
		}
		return false, balancer.Refusal{By: adv.Source, Some: true, Retry: !first || diverted}
	case diverted:
		if a.Until > 0 && a.Until-c.m.w.now <= c.latency[at].Value() {
			return false, by
		}
		if adv.Mode == coord.RetryNone || !adv.Told && adv.Phi < model.PhiFull {
			return false, balancer.Refusal{By: adv.Source, Retry: true}
		}
	case !first:
		if !adv.Retries() {
			return false, balancer.Refusal{By: adv.Source, Retry: true}
		}
	case !adv.Told && adv.Phi < model.PhiFull && !ep.Lets(adv, a.Class, a.UserHash, spread):
		ep.Refused(a.Class, spread>>16)
		return false, balancer.Refusal{By: adv.Source, Some: adv.Phi > 0}
	}
	asker := upstream.Asker{Class: a.Class, Turn: a.UserHash, Retry: !first && !diverted, Diverted: diverted, Probe: gate == upstream.AsProbe, Only: len(c.eps) == 1, Timeout: t.timeout, Spread: c.rand.Uint32()}
	remaining, full := ep.Enter(now, adv, asker)
	if full != limiter.None {
		if first && !diverted {
			ep.Refused(a.Class, spread>>16)
		}
		return false, balancer.Refusal{By: model.SourceLocal, Some: true, Surge: full == limiter.Surge}
	}
	t.local = simbreaker.Ticket{}
	if !adv.Binds() {
		var ok bool
		allow := c.breakers[at].Allow
		if asker.Retry {
			allow = c.breakers[at].AllowRetry
		}
		if t.local, ok = allow(now, adv); !ok && (gate != upstream.AsProbe || c.options.Breaker.OpenTimeout != 0 || len(c.eps) > 1 && adv.Outage.State != model.Failing) {
			if first && !diverted {
				ep.RefusedByBreaker(a.Class, spread)
			}
			ep.Leave(remaining)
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
	t.counted = ep.SendClassed(adv, a.Class, t.timeout, n, spread)
	t.calls = c.inFlight[at].Begin()
	t.tries.Taken()
	if first && !diverted && t.tries.FirstTry() {
		if a.Previous > 0 {
			c.account.Repeated(now, adv.Mode)
		} else {
			c.account.FirstTry(now, adv.Mode)
		}
	}
	return true, by
}

// attemptTimeout returns an attempt's timeout as package breaker computes it: the configured
// timeout, shortened to the caller's deadline.
func (c *ours) attemptTimeout(a *Attempt) time.Duration {
	if a.Until == 0 {
		return c.env.Timeout
	}
	return min(c.env.Timeout, max(a.Until-c.m.w.now, 100*time.Millisecond))
}

func (c *ours) End(now time.Duration, a *Attempt, o Outcome, took time.Duration) {
	now = c.m.local(now)
	e := model.Ending{OK: o == OK, Excused: o == Failed && a.DownstreamFailed, TimedOut: o == TimedOut, Left: o == GivenUp}
	if o == OK {
		c.latency[a.Endpoint].Add(took)
		c.givenUp[a.Endpoint].Answered(took)
		c.givenUp[a.Endpoint].Succeeded(now)
	}
	if o == GivenUp {
		e.Overdue = c.givenUp[a.Endpoint].Overdue(now, took, c.eps[a.Endpoint].Advice().SlowFrom, health.Wait{Timeout: c.env.Timeout, Own: true, Cancelled: true})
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
		c.eps[a.Endpoint].Excuse(now)
	}
	c.eps[a.Endpoint].Over(now, t.permit, outcome, took, t.timeout)
	if o == OK {
		c.account.Succeeded(&t.tries)
	}
	c.breakers[a.Endpoint].Done(now, t.local, outcome, c.eps[a.Endpoint].Advice())
}

func (c *ours) Retry(now time.Duration, a *Attempt, o Outcome) (time.Duration, bool) {
	now = c.m.local(now)
	t := &a.state
	t.step = t.course.Failed(c.table, c, balancer.Failure{
		Unreached: a.Unreached, Again: !a.DoNotRetry && t.tries.Moves(c.maxAttempts(a, nil), false, a.Unreached), Below: a.DownstreamFailed, Paid: c.account.Hard(),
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
	want := budget.Want{Mode: c.Retries(t.to), Turn: next.Turns, Hung: o == TimedOut}
	wait, verdict := t.tries.Again(now, c.account, want, c.backoffInput(now, a, t.to), c.random)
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
	case budget.Off, budget.Futile:
		a.DoNotRetry = true
	case budget.NoRoom:
	}
	return wait, verdict == budget.Allowed
}

// maxAttempts returns how many attempts a call may make. A call made for an upstream retry gets
// one.
func (c *ours) maxAttempts(a *Attempt, account *budget.Account) int {
	if a.Previous > 0 {
		return 1
	}
	return budget.Most(c.options.MaxAttempts, account)
}

// backoffInput returns the inputs for the backoff delay before a retry at an endpoint.
func (c *ours) backoffInput(now time.Duration, a *Attempt, at int) backoff.Pause {
	adv := c.eps[at].Advice()
	p := backoff.Pause{Backoff: c.options.Backoff, Typical: c.latency[at].Value(), Room: backoff.NoDeadline}
	if a.Until > 0 {
		p.Room = a.Until - c.m.w.now - p.Typical
	}
	if at == a.Endpoint {
		p.Floor = a.RetryAfter
	}
	if !c.options.Unshared {
		p.Shared = adv.Pushback(now)
	}
	if !c.options.Unspread {
		p.Backoff.Failing = adv.Failing
	}
	if c.eps[at].Window(now).Silent { // set last, since the remaining time must not depend on it
		p.Typical = 2 * c.env.Timeout
	}
	return p
}
