package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/simbreaker"
)

// The configuration of failsafe-go in the incident benchmark.
const (
	failsafeDelay   = 100 * time.Millisecond // before the first retry
	failsafeAtOnce  = 3                      // concurrent retries that need no budget
	failsafeWindow  = 10                     // seconds, with one bucket each
	failsafeCalls   = 10                     // minimum attempts in the rolling window for the breaker to open
	failsafeOpen    = 5 * time.Second
	failsafeClosing = 3 // successes that close the breaker
)

// failsafe models failsafe-go v0.9.8 (retrypolicy/retryexecutor.go, budget/budget.go,
// circuitbreaker/circuitstates.go), configured as in the incident benchmark, which runs the real
// library.
//
// The retry delay starts at 100 ms and doubles, with ±50 % jitter; MaxRetries retries do not reach
// the benchmark's cap of 2 s. The default budget allows retries for 20 % of the in-flight calls, or
// 3, and is checked after the delay. Each endpoint's breaker opens if half of at least 10 attempts
// in 10 s fail, for 5 s ±25 %. It then admits 3 attempts at a time: one failure reopens it, and 3
// successes close it. It counts every result, even of attempts that were sent before it opened.
//
// An attempt goes to the next endpoint whose breaker admits it, and a retry starts at a different
// endpoint. If no breaker admits it, the call ends.
//
// The model covers everything that these settings use.
type failsafe struct {
	rand       *rand.Rand
	maxRetries int // per call
	breakers   []failsafeBreaker
	next       func(i int) int // the i-th endpoint that a call tries

	inFlight int // calls, plus their retries
	retries  int
}

func newFailsafe(_ time.Duration, e sim.Env) sim.Client {
	return &failsafe{
		rand: e.Rand, maxRetries: MaxRetries, breakers: make([]failsafeBreaker, e.Endpoints),
		next: func(i int) int { return nearest(&e, i) },
	}
}

// newFailsafePods selects pods round-robin.
func newFailsafePods(now time.Duration, e sim.Env) sim.Client {
	c := newFailsafe(now, e).(*failsafe)
	turns := newTurns(&e)
	c.maxRetries = podRetries
	c.next = func(int) int {
		pod, _ := turns.next(anyHost)
		return pod
	}
	return c
}

func (c *failsafe) Admit(now time.Duration, a *sim.Attempt) bool {
	if a.N > 1 {
		if c.retries >= failsafeAtOnce && 5*c.retries > c.inFlight {
			c.inFlight--
			return false
		}
		c.retries++
	}
	c.inFlight++
	for i := range c.breakers {
		a.Endpoint = c.next(a.N - 1 + i)
		if c.breakers[a.Endpoint].admits(now) {
			return true
		}
	}
	c.ended(a)
	c.inFlight--
	return false
}

// ended releases an attempt's share of the budget.
func (c *failsafe) ended(a *sim.Attempt) {
	if a.N > 1 {
		c.retries--
		c.inFlight--
	}
}

func (c *failsafe) End(now time.Duration, a *sim.Attempt, o sim.Outcome, _ time.Duration) {
	c.ended(a)
	c.breakers[a.Endpoint].count(now, o, c.rand)
	if o == sim.OK || o == sim.GivenUp {
		c.inFlight--
	}
}

func (c *failsafe) Retry(now time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	wait := jittered(failsafeDelay<<(a.N-1), .5, c.rand)
	again := a.N <= c.maxRetries
	if !again || a.Until > 0 && now+wait >= a.Until { // The call ends without this retry.
		c.inFlight--
	}
	return wait, again
}

// jittered returns d with a random error of up to ±share.
func jittered(d time.Duration, share float64, r *rand.Rand) time.Duration {
	return time.Duration(float64(d) * (1 + share*(1-2*r.Float64())))
}

// failsafeBreaker is the breaker of one endpoint. The zero value is closed.
type failsafeBreaker struct {
	state  simbreaker.State
	openTo time.Duration

	second int64 // of the newest bucket
	sum    tally
	bucket [failsafeWindow]tally

	permits, good int // while it is half open
}

func (b *failsafeBreaker) admits(now time.Duration) bool {
	if b.state == simbreaker.Open && now >= b.openTo {
		*b = failsafeBreaker{state: simbreaker.HalfOpen, permits: failsafeClosing}
	}
	if b.state != simbreaker.HalfOpen {
		return b.state == simbreaker.Closed
	}
	if b.permits == 0 {
		return false
	}
	b.permits--
	return true
}

// count records the outcome of an attempt.
func (b *failsafeBreaker) count(now time.Duration, o sim.Outcome, r *rand.Rand) {
	opens := false
	switch b.state {
	case simbreaker.Closed:
		b.advance(now)
		b.sum.add(o)
		b.bucket[b.second%failsafeWindow].add(o)
		opens = b.sum.all >= failsafeCalls && 200*(b.sum.all-b.sum.ok) >= 99*b.sum.all // The library rounds to whole percents.
	case simbreaker.HalfOpen:
		b.permits++
		b.good++
		if opens = o != sim.OK; !opens && b.good == failsafeClosing {
			*b = failsafeBreaker{}
		}
	case simbreaker.Open:
	}
	if opens {
		*b = failsafeBreaker{state: simbreaker.Open, openTo: now + jittered(failsafeOpen, .25, r)}
	}
}

// advance expires the buckets that have left the rolling window.
func (b *failsafeBreaker) advance(now time.Duration) {
	second := int64(now / time.Second)
	for range min(second-b.second, failsafeWindow) {
		b.second++
		old := &b.bucket[b.second%failsafeWindow]
		b.sum.ok -= old.ok
		b.sum.all -= old.all
		*old = tally{}
	}
	b.second = second
}

// Ejects implements sim.Ejector.
func (c *failsafe) Ejects(endpoint int) bool { return c.breakers[endpoint].state == simbreaker.Open }
