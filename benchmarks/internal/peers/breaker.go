package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/simbreaker"
)

// The defaults of gobreaker.
const (
	gobreakerTrip    = 6 // consecutive failures: more than 5
	gobreakerTimeout = 60 * time.Second
	gobreakerProbes  = 1
)

// gobreaker models sony/gobreaker v2.4.0 with zero Settings (gobreaker.go), inside a retry loop. It
// opens after 6 consecutive failures and refuses for 60 s. It then admits one request at a time,
// which closes or reopens it. Its Interval is 0, so the failure count never expires. A late result
// from an earlier generation is ignored.
//
// Every attempt passes the breaker, and a refusal ends the call, because retrying against an open
// breaker is pointless. The retry loop is that of backoff.
//
// The model covers everything that zero Settings use. A test runs it and the real library on the
// same traces in a synctest bubble.
type gobreaker struct {
	rand    *rand.Rand
	state   simbreaker.State
	present *generation
	openTo  time.Duration // end of the open period
}

// generation holds gobreaker's counts between two state changes. In place of a generation number, a
// call points to the generation that admitted its attempt.
type generation struct {
	requests    int
	consecutive int // consecutive failures
}

func newGobreaker(_ time.Duration, e sim.Env) sim.Client {
	return &gobreaker{rand: e.Rand, state: simbreaker.Closed, present: &generation{}}
}

func (c *gobreaker) Admit(now time.Duration, a *sim.Attempt) bool {
	c.advance(now)
	if c.state == simbreaker.Open || c.state == simbreaker.HalfOpen && c.present.requests >= gobreakerProbes {
		return false
	}
	c.present.requests++
	a.State = c.present
	return true
}

func (c *gobreaker) End(now time.Duration, a *sim.Attempt, o sim.Outcome, _ time.Duration) {
	c.advance(now)
	if a.State != c.present {
		return
	}
	switch {
	case o == sim.OK && c.state == simbreaker.HalfOpen:
		c.turn(simbreaker.Closed)
	case o == sim.OK:
		c.present.consecutive = 0
	default:
		c.present.consecutive++
		if c.state == simbreaker.HalfOpen || c.present.consecutive >= gobreakerTrip {
			c.turn(simbreaker.Open)
			c.openTo = now + gobreakerTimeout
		}
	}
}

func (c *gobreaker) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if a.N > MaxRetries {
		return 0, false
	}
	return fullJitter(c.rand, a.N), true
}

func (c *gobreaker) advance(now time.Duration) {
	if c.state == simbreaker.Open && now > c.openTo {
		c.turn(simbreaker.HalfOpen)
	}
}

func (c *gobreaker) turn(s simbreaker.State) { c.state, c.present = s, &generation{} }

// breaker10s is a well-tuned gobreaker, with the settings of a standalone breaker.Breaker: a
// rolling window of 10 s in buckets of 1 s, and a threshold of 50 % failures in at least 20
// requests or 10 consecutive failures. It stays open for 10 s plus up to 1 s of jitter, which
// gobreaker lacks and which spreads the probes of a fleet. The state machine is that of package
// simbreaker, which is tested against package breaker.
//
// The retry loop is the same as for gobreaker. There is no cluster, budget or failover; a
// standalone Murmuration client does have a budget.
type breaker10s struct {
	rand    *rand.Rand
	machine *simbreaker.Breaker
	free    []*simbreaker.Ticket // tickets for reuse
}

func newBreaker10s(now time.Duration, e sim.Env) sim.Client {
	rule := simbreaker.Config{
		Window: 10 * time.Second, OpenTimeout: 10 * time.Second,
		MinRequests: 20, FailureRatio: .5, ConsecutiveFailures: 10,
	}
	return &breaker10s{rand: e.Rand, machine: simbreaker.NewAt(now, rule, e.Rand, nil)}
}

func (c *breaker10s) Admit(now time.Duration, a *sim.Attempt) bool {
	ticket, ok := c.machine.Allow(now, nil)
	if !ok {
		return false
	}
	var t *simbreaker.Ticket
	if n := len(c.free); n > 0 {
		t, c.free = c.free[n-1], c.free[:n-1]
	} else {
		t = new(simbreaker.Ticket)
	}
	*t = ticket
	a.State = t
	return true
}

func (c *breaker10s) End(now time.Duration, a *sim.Attempt, o sim.Outcome, _ time.Duration) {
	t := a.State.(*simbreaker.Ticket)
	outcome := model.Success
	switch o {
	case sim.OK:
	case sim.Failed:
		outcome = model.Failure
	case sim.TimedOut:
		outcome = model.Slow
	case sim.GivenUp:
		outcome = model.Neutral
	}
	c.machine.Done(now, *t, outcome, nil)
	c.free, a.State = append(c.free, t), nil
}

func (c *breaker10s) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if a.N > MaxRetries {
		return 0, false
	}
	return fullJitter(c.rand, a.N), true
}
