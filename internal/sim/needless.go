package sim

import (
	"slices"
	"time"
)

// idleTime measures needless refusals. It lets the first attempts and first retries that clients
// refused to send use a server's idle time, one after another, without delaying real requests. A
// refusal was needless if the attempt would have finished that way before its caller gave up.
type idleTime struct {
	until     time.Duration // idle time has been allocated up to here
	refused   []refusal
	cancelled float64 // fraction of a caller that would have cancelled, carried over
}

type refusal struct {
	at      time.Duration
	timeout time.Duration // how long its caller would have waited for it
	left    float64       // share of its work that remains

	retry bool
}

// wouldSucceed reports whether a request of m would succeed: the server accepts it and, if it has a
// downstream service, has a running process and a downstream server with spare capacity at which
// the call would succeed too.
func (s *Server) wouldSucceed(w *World, m *Member) bool {
	if s.Fate != nil {
		was := *w.faults // restored below, so that this query does not disturb the random stream
		fate := s.Fate(m)
		if *w.faults = was; fate != Queued {
			return false
		}
	}
	if s.service.downstream == nil {
		return true
	}
	at := slices.IndexFunc(s.processes, func(p *Member) bool { return p.alive && !p.paused(w) })
	return at >= 0 && slices.ContainsFunc(s.service.downstream.Servers, func(b *Server) bool {
		return !b.stalled && b.paused <= w.now && b.capacity*b.service.Timeout.Seconds() > float64(len(b.workers)) && b.Waiting() == 0 && b.wouldSucceed(w, s.processes[at])
	})
}

// recordRefusal records an attempt of a call that its client has just refused to send.
func (s *Server) recordRefusal(w *World, c *activeCall, retry bool) {
	if !s.wouldSucceed(w, c.member) {
		return
	}
	timeout := s.service.Timeout
	if w.cfg.Strategy.untimed { // Only the deadline ends the attempt, and a wait may have used most of it.
		timeout = min(timeout, c.Until-w.now)
	}
	s.allocateIdleTime(w)
	s.idle.refused = append(s.idle.refused, refusal{w.now, timeout, 1, retry})
}

// callerWaits reports whether a caller would still be waiting after took.
func (i *idleTime) callerWaits(s *Service, took, timeout time.Duration) bool {
	if took >= timeout {
		return false
	}
	if i.cancelled += s.CancelShare * float64(took) / float64(s.Timeout); i.cancelled >= 1 {
		i.cancelled--
		return false
	}
	return true
}

// allocateIdleTime gives the workers' idle time so far to the refused attempts. It must be called
// before the number of idle workers or their speed changes.
func (s *Server) allocateIdleTime(w *World) {
	i, free := &s.idle, len(s.workers)-s.serving
	from := max(i.until, s.paused)
	if i.until = w.now; free == 0 || s.Waiting() > 0 || s.stalled || s.capacity <= 0 {
		return
	}
	each := float64(len(s.workers)) / s.capacity * float64(time.Second)
	for len(i.refused) > 0 && from < w.now {
		r := &i.refused[0]
		timeout := r.timeout - s.Delay - w.cfg.RTT
		if from < r.at+timeout {
			done := from + time.Duration(r.left*each/float64(free))
			if done > w.now {
				r.left -= float64(w.now-from) * float64(free) / each
				return
			}
			if from = done; i.callerWaits(s.service, max(done-r.at, time.Duration(each)), timeout) {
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
