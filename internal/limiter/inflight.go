package limiter

import (
	"time"
)

const (
	// trackingInterval is the shortest time between two tracked requests while the limiter is
	// healthy. The requests in between take the fast path.
	trackingInterval = 100 * time.Microsecond

	abandonFactor     = 2         // caller timeouts after which a request stops counting
	retainedRequests  = 256       // entries of the request queue that stay allocated when it is empty
	maxPermitInFlight = 1<<16 - 1 // largest in-flight count that fits into a Permit
)

// trackedRequest is an entry in the queue of in-flight requests.
type trackedRequest struct {
	sentAt time.Duration
	ended  bool
	missed bool // it has been counted as a missed response
}

// Permit represents an in-flight request. Releasing the zero Permit has no effect.
//
// A Permit fits into a register. The upper 48 bits are the request's sequence number, which is 0
// for an untracked request. The lower 16 bits are the number of requests in flight when it was
// sent, including itself.
type Permit uint64

func newPermit(number uint64, n int) Permit {
	return Permit(number<<16 | uint64(min(max(n, 1), maxPermitInFlight)))
}
func (p Permit) sequence() uint64 { return uint64(p >> 16) }
func (p Permit) inFlight() int    { return int(p & maxPermitInFlight) }

// AcquireFast is the lock-free fast path of Acquire. It admits an untracked request if the limiter
// is healthy and has just tracked another one. If ok is false, the caller must use Acquire.
func (l *Limiter) AcquireFast(now time.Duration) (p Permit, ok bool) {
	if !l.healthy.Load() || now-time.Duration(l.lastTracked.Load()) >= trackingInterval {
		return 0, false
	}
	// One addition increments both halves of untrackedCounts.
	return newPermit(0, int(uint32(l.untrackedCounts.Add(1<<32+1)))), true
}

// Healthy reports whether the limit has expired and no response is missing.
func (l *Limiter) Healthy() bool { return l.healthy.Load() }

// ReleaseFast is the lock-free fast path of Release, for an untracked request that ended within the
// target latency. If it returns false, the caller must use Release.
func (l *Limiter) ReleaseFast(p Permit, latency time.Duration) bool {
	if p.sequence() != 0 {
		return false
	}
	if p == 0 {
		return true
	}
	if latency > time.Duration(l.fastPathTarget.Load()) {
		return false
	}
	l.untrackedCounts.Add(^uint64(0))
	return true
}

// untracked returns the number of untracked requests in flight, excluding abandoned ones.
func (l *Limiter) untracked() int {
	n := int32(uint32(l.untrackedCounts.Load()))
	l.abandoned = min(l.abandoned, n)
	return int(n - l.abandoned)
}

// longestWait returns the age of the oldest tracked request in flight, or 0 if there is none. The queue
// can begin with requests that have ended, once those that they have overtaken are dropped.
func (l *Limiter) longestWait(now time.Duration) time.Duration {
	for _, r := range l.queue[l.head:] {
		if !r.ended {
			return now - r.sentAt
		}
	}
	return 0
}

// track appends a request to the queue. n is the number of requests in flight, including this one.
func (l *Limiter) track(now time.Duration, n int) Permit {
	// Reclaim the space before head.
	if live := len(l.queue) - l.head; len(l.queue) == cap(l.queue) && live <= l.head {
		if most := max(live, retainedRequests); cap(l.queue) > 8*most {
			l.queue = append(make([]trackedRequest, 0, 2*most), l.queue[l.head:]...)
		} else {
			l.queue = l.queue[:copy(l.queue, l.queue[l.head:])]
		}
		l.head = 0
	}
	l.queue = append(l.queue, trackedRequest{sentAt: now})
	return newPermit(l.headSequence+uint64(len(l.queue)-l.head)-1, n)
}

func (l *Limiter) entry(p Permit) *trackedRequest {
	return &l.queue[l.head+int(p.sequence()-l.headSequence)]
}

// untrack marks a request as ended, and removes the ended requests from the front of the queue.
func (l *Limiter) untrack(p Permit) {
	if p.sequence() < l.headSequence {
		return
	}
	if c := l.entry(p); !c.ended {
		c.ended = true
		l.tracked--
	}
	for l.head < len(l.queue) && l.queue[l.head].ended {
		l.drop(1)
	}
}

// dropOvertaken stops counting the requests that were sent before p, which has got its response.
func (l *Limiter) dropOvertaken(p Permit) {
	if p.sequence() <= l.headSequence {
		return
	}
	n := int(p.sequence() - l.headSequence)
	for i := l.head; i < l.head+n; i++ {
		if !l.queue[i].ended {
			l.tracked--
		}
	}
	l.drop(n)
}

// dropAbandoned stops counting requests that have been in flight for much longer than the caller
// timeout. Such requests evidently have no timeout, and could otherwise occupy the limit forever.
func (l *Limiter) dropAbandoned(now time.Duration) {
	for l.head < len(l.queue) && now-l.queue[l.head].sentAt > abandonFactor*l.timeout {
		if !l.queue[l.head].ended {
			l.tracked--
		}
		l.drop(1)
	}
	// Untracked requests have no send time, but all were admitted while the limiter was healthy.
	if !l.healthy.Load() && now-l.healthChanged > abandonFactor*l.timeout {
		l.abandoned = int32(uint32(l.untrackedCounts.Load()))
	}
}

// drop removes n requests from the front of the queue.
func (l *Limiter) drop(n int) {
	l.headSequence += uint64(n)
	l.head += n
	if l.head == len(l.queue) {
		l.queue = l.queue[:0]
		l.head = 0
		if cap(l.queue) > retainedRequests {
			l.queue = nil
		}
	}
}
