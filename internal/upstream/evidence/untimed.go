package evidence

import (
	"math"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

const (
	minHang            = 5 * time.Second  // a caller that leaves sooner has a short timeout
	shortStreak        = 3                // consecutive attempts that end soon and so predict the same of others
	observedTimeoutTTL = 10 * time.Minute // how long an observed, unconfigured timeout is remembered
)

// untimedFailures tracks how failed attempts without any configured timeout have ended.
type untimedFailures struct {
	mu                 sync.Mutex
	short              int           // consecutive attempts that ended soon; see shortStreak
	at                 time.Duration // when the last one ended
	timeout, timeoutAt time.Duration // duration and time of the last one that timed out anyway; 0 if none
}

// AddUntimedFailure records a failed attempt that had no configured timeout. left reports that
// its caller's context has ended.
func (r *Record) AddUntimedFailure(now, took time.Duration, left, timedOut bool) {
	h := syncutil.LoadOrInit(&r.untimed)
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.SucceededWithin(now-h.at, now) {
		h.short = 0
	}
	h.short++
	h.at = now
	if left && took >= minHang {
		h.short = 0
	}
	if timedOut && !left && !r.Unreached() {
		h.timeout, h.timeoutAt = took, now
	}
}

// ExpectedHang estimates from earlier attempts how long an attempt without a configured timeout
// would block if it got no response. The function that makes the attempt may have a timeout of its
// own. The result is 0 while such attempts end soon anyway, and math.MaxInt64 if no bound is known.
func (r *Record) ExpectedHang(now time.Duration) time.Duration {
	h := r.untimed.Load()
	if h == nil {
		return math.MaxInt64
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.short >= shortStreak && !r.SucceededWithin(now-h.at, now):
		return 0
	case h.timeout > 0 && now-h.timeoutAt < observedTimeoutTTL:
		return h.timeout
	}
	return math.MaxInt64
}
