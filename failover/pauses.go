package failover

import (
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
)

// This file remembers the pauses that endpoints have asked of one call, and where its own minimum
// delay applies.

// requestedPauses has the end of each pause that an endpoint has asked of one call. It belongs to the
// call, because a pause may concern only that call's customer.
type requestedPauses map[*endpointStats]time.Duration

// holds reports whether the pause that t has asked for is still running.
func (p requestedPauses) holds(t *target) bool { return p != nil && p[t.endpointStats] > clock.Now() }

// forbids reports whether the call must leave t to its pause, because another endpoint is free sooner.
func (p requestedPauses) forbids(t *target) bool {
	return p.holds(t) && p[t.endpointStats] > p.firstEnd()
}

func (p requestedPauses) firstEnd() time.Duration {
	first := 2 * call.Forever // later than any end, which is at most now + Forever
	for _, end := range p {
		first = min(first, end)
	}
	return first
}

// notePause records the pause that the current endpoint has asked for, which may be 0, and returns
// how long the call must wait for the endpoint that is free first.
func (l *retryLoop) notePause(ctx context.Context, pause time.Duration) time.Duration {
	if obeyed, ok := l.Limits.Backoff.MinDelay(pause); ok && obeyed == 0 {
		if l.pauses != nil {
			l.pauses[l.at.endpointStats] = 0 // This endpoint is free at once.
		}
		return pause
	}
	if l.pauses == nil {
		l.pauses = requestedPauses{}
	}
	now := clock.Now()
	l.pauses[l.at.endpointStats] = now + min(pause, call.Forever)

	// If the call cannot wait for a fallback, its preferred endpoint may still come back in time.
	if !l.canAwait(ctx, pause) {
		if !l.table.IsPreferred(slices.Index(l.table.targets, l.at)) {
			preferred := l.table.targets[l.table.Nearest()].endpointStats
			l.pauses[preferred] = max(l.pauses[preferred], now)
		}
	}
	return max(l.pauses.firstEnd()-now, 0)
}

// canAwait reports whether MaxRetryAfter and the deadline allow a pause.
func (l *retryLoop) canAwait(ctx context.Context, pause time.Duration) bool {
	_, allowed := l.Limits.Backoff.MinDelay(pause)
	return allowed && call.HasTime(ctx, pause)
}

// pauseBeforeRetry returns how long a retry at t must wait for a pause that t has asked for earlier,
// although the last endpoint has asked for none. If the call cannot wait so long, the result is 0, and
// forbids moves the retry.
func (l *retryLoop) pauseBeforeRetry(ctx context.Context, t *target) time.Duration {
	if l.Last.Pause > 0 || !l.pauses.holds(t) {
		return 0
	}
	left := l.pauses[t.endpointStats] - clock.Now()
	if !l.canAwait(ctx, left) {
		return 0
	}
	return left
}

// isDelayedAt reports whether an attempt at t must wait for attempts.Mark.NotBefore.
func (l *retryLoop) isDelayedAt(t *target) bool { return slices.Contains(l.delayedAt, t.endpointStats) }

// returnsTooSoon reports whether the call must still wait for the endpoint of its current attempt. It can
// come there without a backoff, by a spillover or after another endpoint has refused it.
func (l *retryLoop) returnsTooSoon() bool { return l.isDelayedAt(l.at) && l.NotBefore() > clock.Now() }
