// Package quotasim is a discrete-event simulation of replicas that share an API provider's
// account-wide rate limit. The members and aggregators run the production code of package quota.
// The callers, the providers and the network are simulated. For comparison there are other
// limiters, and an oracle that knows the provider's state.
//
// The command benchmarks/quota/tables prints the results.
package quotasim

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim/eventqueue"
)

type scheduler struct {
	now time.Duration
	q   eventqueue.Queue[func()]
	seq uint64
	r   *rand.Rand
}

func (s *scheduler) after(d time.Duration, f func()) {
	s.seq++
	s.q.Add(eventqueue.Event[func()]{At: s.now + max(d, 0), N: s.seq, What: f})
}

func (s *scheduler) run(to time.Duration) {
	for e, ok := s.q.Take(to); ok; e, ok = s.q.Take(to) {
		s.now = e.At
		e.What()
	}
}

// call is a user's call, with all its attempts.
type call struct {
	member         int
	born, deadline time.Duration
	cost, actual   float64 // the estimated cost, and the cost that the provider counts
	settled        float64 // the cost that the caller reports afterwards
	tries          int
	grant          func()
}

// limiter decides when attempts are sent. acquire calls c.grant when the attempt may be sent, and
// never if that would be too late for the deadline.
type limiter interface {
	acquire(c *call)
	record(c *call, s status, took time.Duration)
}

// status is the rate-limit information in a provider's response.
type status struct {
	refused, hasLeft, fills bool
	retryAfter, reset, per  time.Duration
	left, limit             float64
}

type world struct {
	*scheduler
	provider                          *Provider
	n                                 int
	server                            *providerServer
	limiter                           limiter
	from                              time.Duration
	cut                               int
	wanted, good, late, sent, refused float64
	got                               []float64
	want                              []float64
}

// generateCalls draws member i's calls until the time to, as a Poisson process whose rate may
// change.
func (w *world) generateCalls(i int, rate func() float64, to time.Duration) {
	var next func()
	arrive := func() { w.call(i); next() }
	next = func() {
		r := rate()
		if w.now >= to {
			return
		}
		if r <= 0 {
			w.after(time.Second, next)
			return
		}
		gap := time.Duration(w.r.ExpFloat64() / r * 1e9)
		if gap > time.Second { // the rate may change
			if w.r.Float64() > 0 {
				w.after(time.Second, next)
			}
			return
		}
		w.after(gap, arrive)
	}
	next()
}

func (w *world) call(i int) {
	c := &call{member: i, born: w.now, deadline: w.now + w.provider.timeout, cost: 1, actual: 1, settled: 1}
	if w.provider.tokens {
		c.cost, c.actual = 2000, 2000*math.Exp(w.r.NormFloat64()*.8-.32)
		c.settled = c.actual * max(w.provider.cached, 1)
		c.cost *= max(w.provider.cached, 1)
	}
	if w.now >= w.from {
		w.wanted++
		w.want[i]++
	}
	w.attempt(c)
}

func (w *world) attempt(c *call) {
	c.grant = func() { w.send(c) }
	w.limiter.acquire(c)
}

func (w *world) sendNow(c *call) { w.sendIn(c, 0) }

func (w *world) send(c *call) { w.sendIn(c, 10*time.Millisecond) }

func (w *world) sendIn(c *call, d time.Duration) {
	counts := c.born >= w.from
	if counts {
		w.sent++
	}
	began := w.now
	arrive := func() {
		s := w.server.take(w.now, c.actual)
		takes := 10 * time.Millisecond
		if !s.refused {
			takes += time.Duration(float64(w.provider.latency) * (.5 + w.r.Float64()))
			if w.server.maxInFlight > 0 {
				w.after(takes, func() { w.server.inFlight-- })
			}
		} else if counts {
			w.refused++
		}
		w.after(takes, func() {
			w.limiter.record(c, s, w.now-began)
			switch {
			case !s.refused && w.now <= c.deadline:
				if counts {
					if w.good++; w.provider.tokens { // count tokens, not calls
						w.good += c.actual/2000 - 1
					}
					w.got[c.member]++
				}
			case !s.refused:
				if counts {
					w.late++
				}
			default:
				wait := time.Duration(float64(100*time.Millisecond<<min(c.tries, 8)) * (.5 + w.r.Float64()))
				wait = max(wait, s.retryAfter)
				c.tries++
				if w.now+wait < c.deadline && c.tries < 6 {
					w.after(wait, func() { w.attempt(c) })
				}
			}
		})
	}
	if d == 0 {
		arrive()
	} else {
		w.after(d, arrive)
	}
}
