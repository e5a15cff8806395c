package guarantee

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// The terms of the bound on the resends of each queue that cost no token, in any period:
//
//	calls sent again <= 1 + 10 * seconds + 2 * successes + new calls that wait in their place
const (
	resendsPerSecond  = 10
	resendsPerSuccess = 2
	longAttempt       = time.Second // from which an attempt that does not fail suspends the bound
)

// queueID identifies the wait queue of one process.
type queueID struct {
	m           *sim.Member
	incarnation uint64
	service     int
}

// resendLog is a leaky bucket, which checks the bound for all periods at once.
type resendLog struct {
	at       time.Duration // by the member's clock
	excess   float64       // resends beyond the variable terms, in the worst period that ends now
	joined   int           // new calls that have begun to wait at this instant
	long     bool          // a released attempt has taken long, and none has failed since
	inFlight map[*sim.Attempt]time.Duration
}

// resends returns the log of a member's queue as of now, or nil if no call has waited there.
func (c *Checker) resends(w *sim.World, m *sim.Member, service int) *resendLog {
	l := c.queues[queueID{m, m.Incarnation(), service}]
	if now := m.Local(w.Now()); l != nil && now > l.at {
		l.at, l.excess, l.joined = now, max(l.excess-resendsPerSecond*(now-l.at).Seconds(), 0), 0
	}
	return l
}

// Queued notes that a call begins its first wait in a queue.
func (c *Checker) Queued(w *sim.World, m *sim.Member, service int, unsent bool) {
	if id := (queueID{m, m.Incarnation(), service}); c.queues[id] == nil {
		c.queues[id] = &resendLog{inFlight: map[*sim.Attempt]time.Duration{}}
	}
	if unsent {
		c.resends(w, m, service).joined++
	}
}

// AttemptEnded notes the outcome of an attempt.
func (c *Checker) AttemptEnded(w *sim.World, m *sim.Member, service int, a *sim.Attempt, o sim.Outcome, took time.Duration) {
	l := c.resends(w, m, service)
	if l == nil {
		return
	}
	delete(l.inFlight, a)
	if o == sim.OK {
		l.excess -= resendsPerSuccess
		l.long = l.long || a.Released && took >= longAttempt
	} else if o != sim.GivenUp {
		l.long = false
	}
}

// checkResends checks the bound when a queue has released an attempt. G1 bounds the attempts
// that cost a token instead, because the wait for a token can move them closer together. With a budget
// that the program has configured, all of them do.
func (c *Checker) checkResends(w *sim.World, m *sim.Member, service int, a *sim.Attempt) {
	l := c.resends(w, m, service)
	for _, sent := range l.inFlight {
		l.long = l.long || l.at-sent >= longAttempt
	}
	switch l.inFlight[a] = l.at; {
	case a.N == 1, a.Paid, l.long, c.budget != defaultBudget:
	case l.joined > 0:
		l.joined--
	default:
		l.excess++
		c.check(w, "queue", l.excess <= 1+roundingSlack, "the queue of %s has sent %.2f calls again beyond its bound", m.Name, l.excess-1)
	}
}
