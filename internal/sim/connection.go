package sim

import "time"

// Connections limit how clients connect to a server. A request uses an idle connection of its
// member, or opens a new one. A connection is closed when a request on it fails. If the client
// gives up, the connection is closed when the server has finished the request.
type Connections struct {
	Max  int           // limit above which new connections are refused at once; 0: unlimited and free
	Cost float64       // work of opening a connection, as a share of the work of a request
	Idle time.Duration // how long an unused connection stays open
}

// connectionCostFrom is the time from which opening a connection costs work. The simulated services
// stand for ones that have been running for a while, so the members' first connections must not
// cause load.
const connectionCostFrom = Start + 10*time.Second

// pool is a server's open connections.
type pool struct {
	open int
	idle []idleConns // by member
}

// idleConns holds a member's idle connections.
type idleConns struct {
	process uint64          // the member's incarnation
	since   []time.Duration // since when each connection is unused, in ascending order
}

// connect finds or opens a connection for a request with the given fate. It returns the work of
// opening it and the new fate of the request, which is Rejected if there are too many connections.
func (s *Server) connect(w *World, m *Member, fate Fate) (work float64, _ Fate) {
	if s.Connections.Max == 0 {
		return 0, fate
	}
	reaches := fate == Queued || fate == FailsAfterWork
	if l := s.idleConnsOf(w, m); len(l.since) > 0 {
		l.since = l.since[:len(l.since)-1]
		if !reaches {
			s.closeConn()
		}
		return 0, fate
	}
	if !reaches {
		return 0, fate
	}
	if s.pool.open >= s.Connections.Max {
		for _, m := range w.members {
			s.idleConnsOf(w, m) // closes connections that have been idle for too long
		}
	}
	if s.pool.open >= s.Connections.Max {
		return 0, Rejected
	}
	s.pool.open++
	if w.now < connectionCostFrom {
		return 0, fate
	}
	return s.Connections.Cost, fate
}

// idleConnsOf closes the member's connections that have been idle for too long or whose process has
// ended, and returns the remaining ones.
func (s *Server) idleConnsOf(w *World, m *Member) *idleConns {
	for len(s.pool.idle) <= m.Index {
		s.pool.idle = append(s.pool.idle, idleConns{})
	}
	l, closed := &s.pool.idle[m.Index], 0
	for closed < len(l.since) && (!m.alive || l.process != m.incarnation || w.now-l.since[closed] >= s.Connections.Idle) {
		closed++
	}
	s.pool.open -= closed
	l.process, l.since = m.incarnation, l.since[:copy(l.since, l.since[closed:])]
	return l
}

// keepConn keeps a connection open for the member's next request.
func (s *Server) keepConn(w *World, m *Member) {
	if s.Connections.Max > 0 {
		l := s.idleConnsOf(w, m)
		l.since = append(l.since, w.now)
	}
}

// closeConn closes a connection that is in use.
func (s *Server) closeConn() {
	if s.Connections.Max > 0 {
		s.pool.open--
	}
}
