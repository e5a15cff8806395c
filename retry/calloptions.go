package retry

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// WithMaxAttempts returns a context whose calls make at most n attempts, whatever their
// Policy says. An n below 1 counts as 1.
func WithMaxAttempts(ctx context.Context, n int) context.Context {
	return attempts.With(ctx, func(t *attempts.Terms) { t.Attempts = max(n, 1) })
}

// WithAttemptTimeout returns a context whose calls have d as their AttemptTimeout, whatever
// their Policy says; 0 means none. Use it for a route that takes longer than most: its
// calls would otherwise time out and count as failures of the endpoint.
func WithAttemptTimeout(ctx context.Context, d time.Duration) context.Context {
	if d <= 0 {
		d = -1
	}
	return attempts.With(ctx, func(t *attempts.Terms) { t.Timeout = d })
}

// Detach returns a context for work that outlives its caller or serves several, such as a background
// job or a call behind singleflight. Like context.WithoutCancel, it keeps the values of ctx, including
// its trace, and has no deadline. It drops the options of this package, the priority, the affinity key,
// the mark of a long poll, and the tie to an incoming request. Marks that say whether a request may be
// resent remain.
func Detach(ctx context.Context) context.Context { return attempts.Detach(ctx) }
