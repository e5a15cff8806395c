// Package quotasim lets callers meet vendors as they really are, in virtual time: each with a limit on a whole account, which replicas share.
// The members and stewards are those that are shipped, from package quota. Simulated are callers, vendors and the network. Beside them stand
// other ways of calling, and one that knows all.
//
// Command benchmarks/quota/tables prints what comes of that.
package quotasim

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim/eventqueue"
)

type sim struct {
	now time.Duration
	q   eventqueue.Agenda[func()]
	seq uint64
	r   *rand.Rand
}

func (s *sim) after(d time.Duration, f func()) {
	s.seq++
	s.q.Add(eventqueue.Event[func()]{At: s.now + max(d, 0), N: s.seq, What: f})
}

func (s *sim) run(to time.Duration) {
	for e, ok := s.q.Take(to); ok; e, ok = s.q.Take(to) {
		s.now = e.At
		e.What()
	}
}

// call is one that a user wants.
type call struct {
	member         int
	born, deadline time.Duration
	cost, actual   float64 // expected, and what the vendor counts
	settled        float64 // what the caller believes that it has cost
	tries          int
	grant          func()
}

// limiter decides when attempts go. It calls c.grant when one may go, and nothing if it may not go in time.
type limiter interface {
	acquire(c *call)
	answered(c *call, s status, took time.Duration)
}

// status is what a vendor answers.
type status struct {
	refused, hasLeft, fills bool
	retryAfter, reset, per  time.Duration
	left, limit             float64
}

type world struct {
	*sim
	sc                                *Vendor
	n                                 int
	v                                 *vendor
	p                                 limiter
	from                              time.Duration
	cut                               int
	wanted, good, late, sent, refused float64
	got                               []float64
	want                              []float64
}

// demand draws the calls of a member, whose rate may change.
func (w *world) calls(i int, rate func() float64, to time.Duration) {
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
	c := &call{member: i, born: w.now, deadline: w.now + w.sc.patience, cost: 1, actual: 1, settled: 1}
	if w.sc.tokens {
		c.cost, c.actual = 2000, 2000*math.Exp(w.r.NormFloat64()*.8-.32)
		c.settled = c.actual * max(w.sc.cached, 1)
		c.cost *= max(w.sc.cached, 1)
	}
	if w.now >= w.from {
		w.wanted++
		w.want[i]++
	}
	w.attempt(c)
}

func (w *world) attempt(c *call) {
	c.grant = func() { w.send(c) }
	w.p.acquire(c)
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
		s := w.v.take(w.now, c.actual)
		takes := 10 * time.Millisecond
		if !s.refused {
			takes += time.Duration(float64(w.sc.answer) * (.5 + w.r.Float64()))
			if w.v.places > 0 {
				w.after(takes, func() { w.v.under-- })
			}
		} else if counts {
			w.refused++
		}
		w.after(takes, func() {
			w.p.answered(c, s, w.now-began)
			switch {
			case !s.refused && w.now <= c.deadline:
				if counts {
					if w.good++; w.sc.tokens { // of tokens, not of calls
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
