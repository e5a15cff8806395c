package upstream

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/procpause"
)

// Slowest describes the slowest attempts at a service in some period. Its times include the delays within
// this process, so that they show whether a shortage of CPU explains a timeout.
type Slowest struct {
	Unanswered time.Duration // the longest wait that ended without a response
	Excess     time.Duration // the most by which an attempt exceeded the usual latency
}

// slowest collects a Slowest.
type slowest struct{ unanswered, excess atomic.Int64 }

// RecordUnanswered records how long an attempt had before it timed out or its caller left.
func (e *Endpoint) RecordUnanswered(had time.Duration) {
	if e != nil {
		raise(&e.service.slowest.unanswered, had)
	}
}

// RecordExcess records by how much an attempt has exceeded the usual latency.
func (e *Endpoint) RecordExcess(excess time.Duration) {
	if e != nil && excess >= procpause.MinRunQueueDelay {
		raise(&e.service.slowest.excess, excess)
	}
}

// TakeSlowest returns what has been recorded since it was last called. Only the service's monitor may call it.
func (s *Service) TakeSlowest() Slowest {
	return Slowest{Unanswered: time.Duration(s.slowest.unanswered.Swap(0)), Excess: time.Duration(s.slowest.excess.Swap(0))}
}

func raise(longest *atomic.Int64, to time.Duration) {
	for was := longest.Load(); was < int64(to); was = longest.Load() {
		if longest.CompareAndSwap(was, int64(to)) {
			return
		}
	}
}
