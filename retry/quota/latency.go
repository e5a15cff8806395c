package quota

import (
	"sync"
	"time"
)

// latencyEstimate tracks the latency of responses. A call that waits for quota reserves this much
// of its time for the response.
type latencyEstimate struct {
	mu              sync.Mutex
	mean, deviation time.Duration
}

func (l *latencyEstimate) record(latency time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mean == 0 {
		l.mean, l.deviation = latency, latency/8
	}
	l.deviation += ((latency - l.mean).Abs() - l.deviation) / 8
	l.mean += (latency - l.mean) / 8
}

// recordNoResponse records that a call ended without a response after the given time.
func (l *latencyEstimate) recordNoResponse(after time.Duration) {
	if after > l.upperBound() {
		l.record(after)
	}
}

// upperBound returns a latency that nearly all responses stay below: the mean plus four deviations,
// as in TCP (RFC 6298).
func (l *latencyEstimate) upperBound() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mean + 4*l.deviation
}
