package quota

import (
	"sync"
	"time"
)

// latencyEstimate tracks the latency of responses. A call that waits for quota reserves this much
// of its time for the response. The first response sets the estimate. A later call can about double
// it at most, so the few calls that meet a hang leave it low, while a slow provider raises it soon.
type latencyEstimate struct {
	mu              sync.Mutex
	mean, deviation time.Duration
	unanswered      time.Duration // the longest call without a response since the last one with a response
}

// bound returns a latency that nearly all responses stay below, as in TCP (RFC 6298).
func (l *latencyEstimate) bound() time.Duration { return l.mean + 4*l.deviation }

func (l *latencyEstimate) record(latency time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unanswered = 0
	if l.mean == 0 {
		l.mean, l.deviation = latency, latency/8
	}
	latency = min(latency, 2*l.bound())
	l.deviation += ((latency - l.mean).Abs() - l.deviation) / 8
	l.mean += (latency - l.mean) / 8
}

// recordNoResponse records a call that waited for quota, was sent, and took a time without a response.
func (l *latencyEstimate) recordNoResponse(waited, took time.Duration) {
	if took > 3*waited {
		return // It had more of its time than reserve would keep, so it was not sent too late.
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unanswered = max(l.unanswered, min(took, max(l.bound(), 2*l.unanswered, minDelay)))
}

// reserve returns how much of the time left a call keeps for its response. Calls without a response
// may have been sent too late, so they raise it. But they may also have met a hang, so they never
// take all the time for waiting.
func (l *latencyEstimate) reserve(left time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.bound(), min(2*l.unanswered, left-left/4))
}
