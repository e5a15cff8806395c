package sim

import (
	"slices"
	"time"
)

// idleTime has the attempts that clients refused to send take the idle moments of a server, one after the other: first ones, and
// first retries. Nobody else waits for them. Those for which there is time enough before their callers give up were refused needlessly.
type idleTime struct {
	until   time.Duration // up to when it has been given away
	refused []refusal
	gone    float64 // callers who would have gone before their answer, and have not been left out yet
}

type refusal struct {
	at   time.Duration
	left float64 // share of its work that is left

	retry bool
}

// answers reports whether the server would answer m: it takes the request, has a process that runs, and one of the servers that
// this calls has time for more and would answer, too.
func (s *Server) answers(w *World, m *Member) bool {
	if s.Fate != nil {
		was := *w.faults // others must not notice that somebody asks
		fate := s.Fate(m)
		if *w.faults = was; fate != Queued {
			return false
		}
	}
	if s.service.below == nil {
		return true
	}
	at := slices.IndexFunc(s.processes, func(p *Member) bool { return p.alive && !p.paused(w) })
	return at >= 0 && slices.ContainsFunc(s.service.below.Servers, func(b *Server) bool {
		return !b.stalled && b.paused <= w.now && b.capacity*b.service.Timeout.Seconds() > float64(len(b.workers)) && b.Waiting() == 0 && b.answers(w, s.processes[at])
	})
}

// refused follows an attempt that the client of m has just refused to send.
func (s *Server) refused(w *World, m *Member, retry bool) {
	if !s.answers(w, m) {
		return
	}
	s.idled(w)
	s.idle.refused = append(s.idle.refused, refusal{w.now, 1, retry})
}

// waits reports whether a caller would still be there after so long.
func (i *idleTime) waits(s *Service, took, patience time.Duration) bool {
	if took >= patience {
		return false
	}
	if i.gone += s.HangsUp * float64(took) / float64(s.Timeout); i.gone >= 1 {
		i.gone--
		return false
	}
	return true
}

// idled gives away the time in which workers have been idle. It is called before that changes.
func (s *Server) idled(w *World) {
	i, free := &s.idle, len(s.workers)-s.serving
	from := max(i.until, s.paused)
	if i.until = w.now; free == 0 || s.Waiting() > 0 || s.stalled || s.capacity <= 0 {
		return
	}
	each := float64(len(s.workers)) / s.capacity * float64(time.Second)
	for len(i.refused) > 0 && from < w.now {
		r := &i.refused[0]
		patience := s.service.Timeout - s.Delay - w.cfg.RTT
		if from < r.at+patience {
			done := from + time.Duration(r.left*each/float64(free))
			if done > w.now {
				r.left -= float64(w.now-from) * float64(free) / each
				return
			}
			if from = done; i.waits(s.service, max(done-r.at, time.Duration(each)), patience) {
				count := &s.service.Count.Needless
				if r.retry {
					count = &s.service.Count.Unretried
				}
				bump(count, int((r.at-Start)/time.Second))
			}
		}
		i.refused = i.refused[1:]
	}
}
