package waitqueue

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Status describes the calls that are waiting at one instant. The zero Status means that none is.
type Status struct {
	Waiting int           // how many calls wait
	Longest time.Duration // time since the oldest of them first joined a queue

	byReason [inspect.WaitDependency + 1]int
}

// Reason returns the reason for which most of the calls wait, or 0 if no call waits.
func (s Status) Reason() inspect.WaitReason {
	var most inspect.WaitReason
	for r := inspect.WaitUnavailable; r <= inspect.WaitDependency; r++ {
		if s.byReason[r] > s.byReason[most] {
			most = r
		}
	}
	return most
}

// Add includes the calls of another queue.
func (s *Status) Add(other Status) {
	s.Waiting += other.Waiting
	s.Longest = max(s.Longest, other.Longest)
	for r, n := range other.byReason {
		s.byReason[r] += n
	}
}

// Status describes the calls that are waiting now. It visits each of them under the lock, so it is
// meant for monitoring and not for the request path. It is valid on a nil Queue.
func (q *Queue) Status() Status {
	if q.Len() == 0 {
		return Status{}
	}
	now := q.lock()
	defer q.unlock(now)
	s := Status{Waiting: q.core.Len()}
	for _, c := range q.core.all() {
		s.Longest = max(s.Longest, now-c.since)
		s.byReason[c.request.Reason]++
	}
	return s
}

// Closed reports whether Close has been called.
func (q *Queue) Closed() bool {
	now := q.lock()
	defer q.unlock(now)
	return q.closed
}

// Because returns a clause that explains a reason, such as "because the service was unavailable".
func Because(r inspect.WaitReason) string { return "because " + r.Explain() }
