package upstream

import (
	"slices"

	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// queuesKey is the key of the attachment that lists a service's wait queues. Its value is a
// *[]*waitqueue.Queue, which Service.mu guards. An attachment is used instead of a field so that a
// service whose calls never wait needs no memory for it.
type queuesKey struct{}

// AddQueue registers a wait queue for QueueStatus. A service has one queue for each group that
// uses it. AddQueue also drops the queues that have been closed, so they do not accumulate.
func (s *Service) AddQueue(q *waitqueue.Queue) {
	list := s.Attach(queuesKey{}, func() any { return new([]*waitqueue.Queue) }).(*[]*waitqueue.Queue)
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = append(slices.DeleteFunc(*list, (*waitqueue.Queue).Closed), q)
}

// QueueStatus describes the calls that are waiting in all queues of the service.
func (s *Service) QueueStatus() waitqueue.Status {
	var total waitqueue.Status
	for _, q := range s.queues() {
		total.Add(q.Status())
	}
	return total
}

// queues returns a copy of the list of registered queues.
func (s *Service) queues() []*waitqueue.Queue {
	list, ok := s.Attached(queuesKey{}).(*[]*waitqueue.Queue)
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(*list)
}
