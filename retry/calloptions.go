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

// WithStream returns a context for a call whose function reads a streamed response, and a function
// with which it reports that the response has begun. It works with Do, breaker.Breaker.Do and
// failover.Group.Do, also if they are nested. The HTTP and gRPC transports do not need it.
//
// Call responded with the context of the attempt before you pass any data on. If it returns an error,
// the attempt has timed out or has lost against its hedge, so return that error. Otherwise:
//
//   - The AttemptTimeout ends, and only the caller's context limits the rest of the response.
//   - The attempt counts as a success with its latency so far, and a rival hedge is cancelled.
//   - A later error ends the call without a retry, and counts as a failure of the endpoint. It is
//     marked by Permanent, so that a retry loop around the call does not repeat the response either.
//   - Further calls of responded return nil, so it can be called for each part of the response.
//
// The Deadline of an attempt's context does not include the AttemptTimeout, because a server that
// was told that deadline would cut the stream. That also holds for other calls that the function makes
// with that context, although their timeouts still end their contexts.
func WithStream(ctx context.Context) (_ context.Context, responded func(attempt context.Context) error) {
	s := attempts.NewStream(ctx)
	return attempts.With(ctx, func(t *attempts.Terms) { t.Stream = s }), s.Responded
}

// Detach returns a context for work that outlives its caller or serves several, such as a background
// job or a call behind singleflight. Like context.WithoutCancel, it keeps the values of ctx, including
// its trace, and has no deadline. It drops the options of this package, the priority, the affinity key,
// the mark of a long poll, and the tie to an incoming request. Marks that say whether a request may be
// resent remain.
func Detach(ctx context.Context) context.Context { return attempts.Detach(ctx) }
