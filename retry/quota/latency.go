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
	unanswered      time.Duration // the longest call without a response since the last one with a response
}

func (l *latencyEstimate) record(latency time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unanswered = 0
	if l.mean == 0 {
		l.mean, l.deviation = latency, latency/8
	}
	l.deviation += ((latency - l.mean).Abs() - l.deviation) / 8
	l.mean += (latency - l.mean) / 8
}

// recordNoResponse records that a call ended without a response after the given time.
func (l *latencyEstimate) recordNoResponse(after time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unanswered = max(l.unanswered, after)
}

// reserve returns how much of the time left a call keeps for its response. That is a latency that
// nearly all responses stay below: the mean plus four deviations, as in TCP (RFC 6298).
//
// Calls without a response may have been sent too late, so they raise the reserve. But they may also
// have met a hang, so they never take all the time for waiting.
func (l *latencyEstimate) reserve(left time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.mean+4*l.deviation, min(2*l.unanswered, left-left/4))
}
