package upstream

import (
	"slices"

	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// WaitQueue is a *waitqueue.Queue, or the simulator's equivalent.
type WaitQueue interface {
	Len() int
	Status() waitqueue.Status
	Recovered()
	Flush()
	Closed() bool
}

// AddQueue registers a wait queue. A service has one queue for each group that
// uses it. AddQueue also drops the queues that have been closed, so they do not accumulate.
func (s *Service) AddQueue(q WaitQueue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(s.queues()), WaitQueue.Closed)
	s.waitQueues.Store(new(append(list, q)))
}

// QueueStatus describes the calls that are waiting in all queues of the service.
func (s *Service) QueueStatus() waitqueue.Status {
	var total waitqueue.Status
	for _, q := range s.queues() {
		total.Add(q.Status())
	}
	return total
}

// queues returns the registered queues. The caller must not change the slice.
func (s *Service) queues() []WaitQueue {
	list := s.waitQueues.Load()
	if list == nil {
		return nil
	}
	return *list
}

// backlog returns the number of calls that are waiting in all queues of the service.
func (s *Service) backlog() (calls int) {
	for _, q := range s.queues() {
		calls += q.Len()
	}
	return calls
}
