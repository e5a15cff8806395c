package budget

import (
	"sync/atomic"
	"time"
)

const (
	successWeight = 5                 // repeated timeouts that one successful retry offsets
	maxCredit     = 4 * successWeight // repeated timeouts that earlier successful retries can offset
	maxRepeated   = successWeight     // so that one successful retry ends the suppression

	probeEvery = 32 // one in so many suppressed retries is sent nevertheless, to detect a recovery

	suppressFor = time.Minute // how long after the last repeated timeout suppression lasts
)

// timeoutGuard detects that retries of timed-out attempts time out again while other calls succeed.
// The requests themselves are then too expensive. The server works on each attempt to its end, so a
// few such requests, sent five times each, leave it no capacity for the others. If requests are
// lost by chance instead, their retries succeed, and build up credit.
type timeoutGuard struct {
	lastTimeout      atomic.Int64  // when a retry last timed out like the attempt before it
	repeatedTimeouts atomic.Int32  // how many retries have, net of successful ones
	suppressed       atomic.Uint32 // retries so far
	noSuccessSince   atomic.Bool   // no call has succeeded since then, or since the last such retry began
}

// recordRepeatedTimeout records a retry that has timed out like the attempt before it. It counts
// only if some call has succeeded meanwhile, so a total outage does not trigger the guard.
func (g *timeoutGuard) recordRepeatedTimeout(now time.Duration) {
	if now-time.Duration(g.lastTimeout.Swap(int64(now))) > suppressFor {
		g.repeatedTimeouts.Store(min(g.repeatedTimeouts.Load(), 0))
	}
	if !g.noSuccessSince.Swap(true) {
		g.repeatedTimeouts.Store(min(g.repeatedTimeouts.Load()+1, maxRepeated))
	}
}

// recordSuccess records a success. retry means that it was the retry of a timed-out attempt.
func (g *timeoutGuard) recordSuccess(retry bool) {
	if g.noSuccessSince.Load() {
		g.noSuccessSince.Store(false)
	}
	if retry {
		g.repeatedTimeouts.Store(max(g.repeatedTimeouts.Load()-successWeight, -maxCredit))
	}
}

// suppress reports whether to skip the retry of a timed-out attempt because recent retries also
// timed out.
func (g *timeoutGuard) suppress(now time.Duration) bool {
	repeated := g.repeatedTimeouts.Load()
	if repeated <= 0 || now-time.Duration(g.lastTimeout.Load()) > suppressFor {
		g.noSuccessSince.Store(true)
		return false
	}
	return g.suppressed.Add(1)%probeEvery != 0
}
