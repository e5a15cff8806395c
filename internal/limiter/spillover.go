package limiter

import (
	"time"
)

const (
	// spilloverTargetFraction replaces targetFraction for spillover traffic. It is lower, so that
	// spillover traffic backs off before the endpoint's own callers do.
	spilloverTargetFraction = 0.1

	// spilloverLimitStep replaces limitStep. It is smaller, because many processes may spill over
	// at once.
	spilloverLimitStep = 0.3

	// spilloverSlowStreak is the number of slow responses in a row that are evidence of a queue.
	// Some responses are slow at any endpoint.
	spilloverSlowStreak = 6

	// maxSlowWeight is the most that one response adds to the streak. A response counts once for
	// each multiple of the allowed queueing delay that it took.
	maxSlowWeight = 3

	// spilloverInitialLimit is the initial limit, in requests. It is low because the endpoint has
	// its own callers.
	spilloverInitialLimit = 4

	// spilloverFleetLimit bounds the sum of the initial limits of all processes. 200 processes with
	// four requests each would overload the endpoint.
	spilloverFleetLimit = 32

	// spilloverMinLimit is the lowest limit. With 100 processes, one request each would be too
	// many.
	spilloverMinLimit = 0.05
)

// SetSpillover sets whether this process's requests are spillover traffic, because it prefers
// another endpoint.
func (l *Limiter) SetSpillover(is bool) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.spillover != is {
		l.spillover = is
		l.resetLimit()
		l.healthy.Store(false)
	}
}

// recordSlowSpillover records a response above the target, and backs off after a streak of them.
func (l *Limiter) recordSlowSpillover(now, latency, target time.Duration) {
	l.slowStreak += int32(min((latency-l.baseline)/max(target-l.baseline, 1), maxSlowWeight))
	if l.slowStreak >= spilloverSlowStreak {
		l.backOffSpillover(now, latency)
	}
}

// backOffSpillover halves the limit of spillover traffic, at most once per half of the given
// latency. Responses that arrive sooner belong to requests that were sent before the last cut.
func (l *Limiter) backOffSpillover(now, latency time.Duration) {
	l.lastSlow, l.slowStart = now, false
	l.limit = min(l.limit, float64(max(l.tracked, 1)))
	if now-l.lastCut >= latency/2 {
		l.lastCut = now
		l.setLimit(l.limit / 2)
	}
}
