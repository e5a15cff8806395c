package budget

import (
	"sync/atomic"
	"time"
)

const (
	suppressThreshold = 12               // repeated timeouts, net of successes, that trigger it
	successWeight     = 5                // repeated timeouts that one successful retry offsets
	probeFraction     = 1.0 / 16         // share of retries still sent, to detect recovery
	suppressFor       = 30 * time.Second // how long after the last repeated timeout suppression lasts
)

// timeoutGuard detects that retries of timed-out attempts time out again while other calls succeed.
// The requests themselves are then too expensive. The server works on each attempt to its end, so a
// few such requests, sent five times each, leave it no capacity for the others.
type timeoutGuard struct {
	lastTimeout      atomic.Int64 // when a retry last timed out like the attempt before it
	repeatedTimeouts atomic.Int32 // how many retries have, net of successful ones
	noSuccessSince   atomic.Bool  // no call has succeeded since then
}

// recordRepeatedTimeout records a retry that has timed out like the attempt before it. It counts
// only if some call has succeeded since the last one, so a total outage does not trigger the guard.
func (g *timeoutGuard) recordRepeatedTimeout(now time.Duration) {
	if now-time.Duration(g.lastTimeout.Swap(int64(now))) > suppressFor {
		g.repeatedTimeouts.Store(0)
	}
	if !g.noSuccessSince.Swap(true) {
		g.repeatedTimeouts.Store(min(g.repeatedTimeouts.Load()+1, suppressThreshold+2*successWeight))
	}
}

// recordSuccess records a success. retry means that it was the retry of a timed-out attempt.
func (g *timeoutGuard) recordSuccess(retry bool) {
	if g.noSuccessSince.Load() {
		g.noSuccessSince.Store(false)
	}
	if retry {
		g.repeatedTimeouts.Store(max(g.repeatedTimeouts.Load()-successWeight, 0))
	}
}

// suppress reports whether to skip the retry of a timed-out attempt because recent retries also
// timed out. One in 16 is still sent, to detect recovery. random is uniform in [0, 1).
func (g *timeoutGuard) suppress(now time.Duration, random float64) bool {
	return g.repeatedTimeouts.Load() >= suppressThreshold && now-time.Duration(g.lastTimeout.Load()) <= suppressFor && random >= probeFraction
}
