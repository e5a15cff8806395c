package sim

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// A server of a service with a Below is a client too: what it has worked on, one of its processes finishes with a call
// to the service below. These processes are members like those that call the first service.

// link finds out which services are below others.
func (w *World) link() {
	for _, s := range w.services {
		for _, other := range w.services {
			if other.Name == s.Below && other != s {
				s.below, other.isBelow = other, true
			}
		}
	}
	for _, s := range w.services {
		if s.Load == 0 && !s.isBelow {
			s.Load = .8 * s.full
		}
	}
}

// upper is what a call is made for.
type upper struct {
	call  *call // the attempt of the client of the server that makes the call; nil: a user makes it
	gen   uint32
	class criticality.Class
	turn  criticality.Turn
	page  *page         // that the call is for; nil: it stands for itself
	until time.Duration // when nobody waits for it any more; 0: never
	needs float64       // says which services the call needs, however often it is tried; see Service.needs
}

// byUser is for a call that a user makes now.
func (s *Service) byUser(w *World) (u upper) {
	u.class = s.draw(w)
	if s.Patience > 0 {
		u.until = w.now + s.Patience
	}
	if s.below != nil {
		u.needs = w.arrivalRand.Float64()
	}
	return u
}

// draw returns the class of a call that a user makes.
func (s *Service) draw(w *World) criticality.Class {
	x := w.classRand.IntN(model.MixFull)
	switch plus, sheddablePlus := int(s.Mix.Plus), int(s.Mix.SheddablePlus); {
	case x < plus:
		return criticality.CriticalPlus
	case x < plus+sheddablePlus:
		return criticality.SheddablePlus
	case x < plus+sheddablePlus+int(s.Mix.Sheddable):
		return criticality.Sheddable
	}
	return criticality.Critical
}

// needs reports whether a request needs the service below, and what to ask there in the same way. x is uniform in [0, 1)
// over all requests.
func (s *Service) needs(x float64) (below bool, next float64) {
	return s.below != nil && x >= s.Own, (x - s.Own) / (1 - s.Own)
}

// relay finishes a request with a call to the service below. If no process of the server is left, nobody answers.
func (s *Server) relay(w *World, r request, needs float64) {
	for range 100 {
		m := s.processes[w.serverRand.IntN(len(s.processes))]
		if m.alive && !m.paused(w) {
			w.first(s.service.below, m, w.Second(), upper{call: r.call, gen: r.gen, class: r.call.Class, turn: r.call.Turn, until: r.call.waits(w), needs: needs})
			return
		}
	}
}

// waits returns until when the client of an attempt waits for the answer, as the server sees it. Clients that tell
// their servers leave some time for the way of the answer; else the server notices that the connection is closed.
func (c *call) waits(w *World) time.Duration {
	left := c.service.Timeout
	if c.Until > 0 {
		left = min(left, c.Until-c.sentAt)
	}
	if w.cfg.Strategy.tells {
		left -= attempts.Margin(left)
	}
	return c.sentAt + left + w.cfg.RTT/2
}

// answer gives the client above what has become of the call that was made for it.
func (c *call) answer(w *World, ok bool) {
	up := c.above
	if up.call == nil || up.call.gen != up.gen {
		return
	}
	if w.cfg.Strategy.tells {
		up.call.Waited = w.now - c.madeAt
	}
	if ok {
		w.answers.add(w, up.call, OK)
		return
	}
	if w.cfg.Strategy.tells {
		up.call.Below, up.call.InVain = true, c.InVain
	}
	w.answers.add(w, up.call, Failed)
}

// Served reports whether a process is left that serves requests, if the server needs one.
func (s *Server) Served() bool {
	return len(s.processes) == 0 || slices.ContainsFunc(s.processes, func(m *Member) bool { return m.alive })
}

// Serves reports whether the member is a process of a server.
func (m *Member) Serves() bool { return m.serves != nil }

// Uses reports whether the member calls the i-th service.
func (m *Member) Uses(i int) bool { return m.uses(m.w.services[i]) }

// uses reports whether the member calls a service.
func (m *Member) uses(s *Service) bool {
	if m.serves != nil {
		return s == m.serves.service.below
	}
	return !s.isBelow
}

// begins starts the processes of the servers that call others.
func (w *World) begins(s *Service) {
	for _, server := range s.Servers {
		for range max(server.Processes, 1) {
			server.processes = append(server.processes, w.add(server))
		}
	}
}
