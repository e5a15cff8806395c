package upstream

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

func TestQueueStatusKeepsNothingWithoutAQueue(t *testing.T) {
	s := NewService("svc")
	if got := s.QueueStatus(); got.Waiting != 0 || len(s.attached) != 0 {
		t.Errorf("the status is %+v, and the service has %d attachments", got, len(s.attached))
	}
}

func TestClosedQueuesDoNotAccumulate(t *testing.T) {
	s, open := NewService("svc"), waitqueue.New(waitqueue.Config{}, nil)
	s.AddQueue(open)
	for range 100 {
		q := waitqueue.New(waitqueue.Config{}, nil)
		s.AddQueue(q)
		q.Close()
	}
	if all := s.queues(); len(all) > 2 || all[0] != open {
		t.Errorf("the service has %d queues, want the open one and at most one more", len(all))
	}
}
