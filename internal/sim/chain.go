package sim

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// This file simulates chains of services. If a service has a Downstream, its servers are clients
// too: after a worker has processed a request, one of the server's processes calls the downstream
// service. These processes are members, like those that call the first service.

// link resolves each service's Downstream, and sets the default load of the services that users
// call.
func (w *World) link() {
	for _, s := range w.services {
		for _, other := range w.services {
			if other.Name == s.Downstream && other != s {
				s.downstream, other.isDownstream = other, true
			}
		}
	}
	for _, s := range w.services {
		if s.Load == 0 && !s.isDownstream {
			s.Load = .8 * s.totalCapacity
		}
	}
}

// callOrigin describes on whose behalf a call is made.
type callOrigin struct {
	call     *activeCall // the upstream attempt that caused the call; nil if a user makes it
	gen      uint32
	class    inspect.Class
	userHash criticality.UserHash
	page     *page         // the page that the call belongs to, or nil
	deadline time.Duration // the caller's deadline; 0 means none
	needs    float64       // selects the services that the call needs, alike for all attempts; see Service.needs
}

// userOrigin returns the origin of a call that a user makes now.
func (s *Service) userOrigin(w *World) (u callOrigin) {
	u.class = s.drawClass(w)
	if s.CallTimeout > 0 {
		u.deadline = w.now + s.CallTimeout
	}
	if s.downstream != nil {
		u.needs = w.arrivalRand.Float64()
	}
	return u
}

// drawClass draws the criticality of a user's call.
func (s *Service) drawClass(w *World) inspect.Class {
	x := w.classRand.IntN(model.MixFull)
	switch plus, sheddablePlus := int(s.Mix.Plus), int(s.Mix.SheddablePlus); {
	case x < plus:
		return inspect.CriticalPlus
	case x < plus+sheddablePlus:
		return inspect.SheddablePlus
	case x < plus+sheddablePlus+int(s.Mix.Sheddable):
		return inspect.Sheddable
	}
	return inspect.Critical
}

// needs reports whether a request needs the downstream service. x is uniform in [0, 1) over all
// requests, and next is the corresponding value for the downstream call.
func (s *Service) needs(x float64) (below bool, next float64) {
	return s.downstream != nil && x >= s.LocalShare, (x - s.LocalShare) / (1 - s.LocalShare)
}

// callDownstream completes a request by calling the downstream service. If the server has no
// running process, the request gets no response.
func (s *Server) callDownstream(w *World, r request, needs float64) {
	for range 100 {
		m := s.processes[w.serverRand.IntN(len(s.processes))]
		if m.alive && !m.paused(w) {
			w.newCall(s.service.downstream, m, w.Second(), callOrigin{call: r.call, gen: r.gen, class: r.call.Class, userHash: r.call.UserHash, deadline: r.call.serverDeadline(w), needs: needs})
			return
		}
	}
}

// serverDeadline returns the deadline of an attempt as the server sees it. A client that propagates
// its deadline subtracts a margin for the response's transit. Otherwise the server only notices
// that the connection has been closed.
func (c *activeCall) serverDeadline(w *World) time.Duration {
	left := c.service.Timeout
	if c.Until > 0 {
		left = min(left, c.Until-c.sentAt)
	}
	if w.cfg.Strategy.propagates {
		left -= attempts.Margin(left)
	}
	return c.sentAt + left + w.cfg.RTT/2
}

// respondUpstream passes the call's result to the upstream attempt that caused it.
func (c *activeCall) respondUpstream(w *World, ok bool) {
	up := c.origin
	if up.call == nil || up.call.gen != up.gen {
		return
	}
	if w.cfg.Strategy.propagates {
		up.call.DownstreamWait = w.now - c.madeAt
	}
	if ok {
		w.responses.add(w, up.call, OK)
		return
	}
	if w.cfg.Strategy.propagates {
		up.call.DownstreamFailed, up.call.DoNotRetry, up.call.postponed = true, c.DoNotRetry, c.postponed
		up.call.outOfTime = c.state.Last.TooSlow
	}
	w.responses.add(w, up.call, Failed)
}

// HasProcess reports whether the server has a live process for its downstream calls, or needs none.
func (s *Server) HasProcess() bool {
	return len(s.processes) == 0 || slices.ContainsFunc(s.processes, func(m *Member) bool { return m.alive })
}

// Serves reports whether the member is a process of a server.
func (m *Member) Serves() bool { return m.serves != nil }

// Uses reports whether the member calls the i-th service.
func (m *Member) Uses(i int) bool { return m.uses(m.w.services[i]) }

// uses reports whether the member calls a service.
func (m *Member) uses(s *Service) bool {
	if m.serves != nil {
		return s == m.serves.service.downstream
	}
	return !s.isDownstream
}

// startProcesses starts the processes of the servers that call a downstream service.
func (w *World) startProcesses(s *Service) {
	for _, server := range s.Servers {
		for range max(server.Processes, 1) {
			server.processes = append(server.processes, w.add(server))
		}
	}
}
