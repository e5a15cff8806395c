package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/simbreaker"
)

// The configuration that the incident lab gives failsafe-go.
const (
	failsafeDelay   = 100 * time.Millisecond // before the first retry
	failsafeAtOnce  = 3                      // retries that need no budget
	failsafeWindow  = 10                     // seconds, each a bucket
	failsafeCalls   = 10                     // in them, for the breaker to judge
	failsafeOpen    = 5 * time.Second
	failsafeClosing = 3 // successes
)

// failsafe is failsafe-go v0.9.8 (retrypolicy/retryexecutor.go, budget/budget.go,
// circuitbreaker/circuitstates.go), set up as in the incident lab, which runs the library itself.
//
// Retries wait for 100 ms, twice as long each time, and 50 % more or less; the lab's limit of 2 s is out
// of reach of MaxRetries. Of the calls under way 20 % may be retries, or 3, as the budget is by default. It is
// asked after the wait. A breaker for each endpoint opens if half of 10 or more attempts in 10 s fail, for 5 s
// and 25 % more or less. Then it lets 3 through at a time: one failure opens it again, and 3 successes close
// it. It counts whatever ends, also what was sent before it opened.
//
// An attempt goes to the next endpoint whose breaker lets it, a retry to another one first. If none does, the
// call ends.
//
// Nothing was left out of what these settings use.
type failsafe struct {
	rand     *rand.Rand
	most     int // retries of a call
	breakers []failsafeBreaker
	next     func(i int) int // the i-th endpoint that a call tries

	underWay int // calls, and their retries once more
	retries  int
}

func newFailsafe(_ time.Duration, e sim.Env) sim.Client {
	return &failsafe{
		rand: e.Rand, most: MaxRetries, breakers: make([]failsafeBreaker, e.Endpoints),
		next: func(i int) int { return nearest(&e, i) },
	}
}

// newFailsafePods takes the pods in turn.
func newFailsafePods(now time.Duration, e sim.Env) sim.Client {
	c := newFailsafe(now, e).(*failsafe)
	turns := newTurns(&e)
	c.most = podRetries
	c.next = func(int) int {
		pod, _ := turns.next(whichever)
		return pod
	}
	return c
}

func (c *failsafe) Admit(now time.Duration, a *sim.Attempt) bool {
	if a.N > 1 {
		if c.retries >= failsafeAtOnce && 5*c.retries > c.underWay {
			c.underWay--
			return false
		}
		c.retries++
	}
	c.underWay++
	for i := range c.breakers {
		a.Endpoint = c.next(a.N - 1 + i)
		if c.breakers[a.Endpoint].lets(now) {
			return true
		}
	}
	c.ended(a)
	c.underWay--
	return false
}

// ended gives back what an attempt has of the budget.
func (c *failsafe) ended(a *sim.Attempt) {
	if a.N > 1 {
		c.retries--
		c.underWay--
	}
}

func (c *failsafe) End(now time.Duration, a *sim.Attempt, o sim.Outcome, _ time.Duration) {
	c.ended(a)
	c.breakers[a.Endpoint].count(now, o, c.rand)
	if o == sim.OK || o == sim.GivenUp {
		c.underWay--
	}
}

func (c *failsafe) Retry(now time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	wait := around(failsafeDelay<<(a.N-1), .5, c.rand)
	again := a.N <= c.most
	if !again || a.Until > 0 && now+wait >= a.Until { // nobody will wait for it then
		c.underWay--
	}
	return wait, again
}

// around is d, and up to a share of it more or less.
func around(d time.Duration, share float64, r *rand.Rand) time.Duration {
	return time.Duration(float64(d) * (1 + share*(1-2*r.Float64())))
}

// failsafeBreaker is closed at first.
type failsafeBreaker struct {
	state  simbreaker.State
	openTo time.Duration

	second int64 // the youngest bucket's
	sum    tally
	bucket [failsafeWindow]tally

	permits, good int // while it is half open
}

func (b *failsafeBreaker) lets(now time.Duration) bool {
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

// count takes the end of an attempt.
func (b *failsafeBreaker) count(now time.Duration, o sim.Outcome, r *rand.Rand) {
	opens := false
	switch b.state {
	case simbreaker.Closed:
		b.advance(now)
		b.sum.add(o)
		b.bucket[b.second%failsafeWindow].add(o)
		opens = b.sum.all >= failsafeCalls && 200*(b.sum.all-b.sum.ok) >= 99*b.sum.all // it rounds to whole percents
	case simbreaker.HalfOpen:
		b.permits++
		b.good++
		if opens = o != sim.OK; !opens && b.good == failsafeClosing {
			*b = failsafeBreaker{}
		}
	case simbreaker.Open:
	}
	if opens {
		*b = failsafeBreaker{state: simbreaker.Open, openTo: now + around(failsafeOpen, .25, r)}
	}
}

// advance forgets what is older than the window.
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
