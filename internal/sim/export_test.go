package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Begin makes the member call a service.
func (w *World) Begin(service int, m *Member) { w.begin(w.services[service], m) }

// Abstain makes the member one that uses no service, so that it counts and reports nothing. After
// that, do not make it call a service and do not ask for its advice.
func (m *Member) Abstain() { m.eps, m.samples = nil, nil }

// CrashNoticed crashes a member. The first other member notices it after d.
func (w *World) CrashNoticed(m *Member, d time.Duration) {
	w.remove(m)
	w.membership.change(w, d)
}

// Broadcast makes the member spread a message by gossip.
func (w *World) Broadcast(m *Member, key string, data []byte) { m.broadcasts.queue(w, m, key, data) }

// Busy returns how many of the server's workers are serving a request.
func (s *Server) Busy() (n int) {
	for i := range s.workers {
		if s.workers[i].busy {
			n++
		}
	}
	return n
}

// Pending returns how many attempts are waiting for a response or a timeout.
func (w *World) Pending() (n int) {
	lines := []*delayQueue{&w.responses}
	for _, s := range w.services {
		lines = append(lines, &s.timeouts)
	}
	for _, l := range lines {
		for _, it := range l.items[l.head:] {
			if it.call.gen == it.gen {
				n++
			}
		}
	}
	return n
}

// FreedTwice reports whether a call has ended more than once.
func (w *World) FreedTwice() bool {
	seen := map[*activeCall]bool{}
	for _, c := range w.free {
		if seen[c] {
			return true
		}
		seen[c] = true
	}
	return false
}

// Trip opens the first member's breaker of an endpoint of the first service.
func (w *World) Trip(endpoint int) {
	m := w.members[0]
	c, now := m.clients[0].(*libraryClient), m.local(w.now)
	for range 10 {
		t, _ := c.breakers[endpoint].Allow(now, nil)
		c.breakers[endpoint].Done(now, t, model.Failure, nil)
	}
}

// Advise makes the first member follow advice about an endpoint of the first service.
func (w *World) Advise(endpoint int, a Advice) {
	e := w.members[0].clients[0].(*libraryClient).eps[endpoint]
	e.Publish(a)
}

// Pass advances the time without any events.
func (w *World) Pass(d time.Duration) { w.now += d }

// Call makes the first member call the first service, without events in the world, and returns the
// endpoints to which the attempts go. fate says what happens there to an attempt: it is Queued, and
// succeeds, Rejected or Unreached.
func (w *World) Call(fate func(endpoint int) Fate) (went []int) {
	c, a := w.members[0].clients[0], &Attempt{N: 1}
	for c.Admit(w.now, a) {
		went = append(went, a.Endpoint)
		f := fate(a.Endpoint)
		if f == Queued {
			c.End(w.now, a, OK, 0)
			break
		}
		a.Unreached = f == Unreached
		c.End(w.now, a, Failed, 0)
		wait, again := c.Retry(w.now, a, Failed)
		if !again {
			break
		}
		w.now += wait
		a.N++
	}
	return went
}
