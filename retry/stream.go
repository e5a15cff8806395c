package retry

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// WithStream returns a context for a call whose function reads a streamed response, and a function
// with which it reports that the response has begun. It works with Do, breaker.Breaker.Do and
// failover.Group.Do, also if they are nested. The HTTP and gRPC transports do not need it.
//
// Call responded with the context of the attempt before you pass any data on. If it returns an error,
// the attempt has timed out or has lost against its hedge, so return that error. Otherwise:
//
//   - The AttemptTimeout ends, and only the caller's context and UnlessStalled limit the rest of the response.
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

// UnlessStalled returns the result of next, which waits for the next part of a stream. It is the
// StallTimeout of the HTTP transport for a function that reads its own response under WithStream:
//
//	for retry.UnlessStalled(ctx, 30*time.Second, events.Next) {
//
// If next takes the whole timeout, the attempt's context ends. The stream must have been opened with
// that context, so that next returns. The call then ends with ErrStalled, even if its function returns
// nil, and counts as a failure of the endpoint. The time between the calls of next does not count, so
// a slow consumer is no stall. Keep-alive events that next skips do not extend the timeout.
//
// The timeout applies once the function has called responded. Until then the AttemptTimeout limits the
// wait, and the call can still be retried. There is no limit if timeout is not positive, or if attempt
// is not the context of an attempt under WithStream.
func UnlessStalled[T any](attempt context.Context, timeout time.Duration, next func() T) (result T) {
	attempts.AwaitPart(attempt, timeout, func() { result = next() })
	return result
}

// ErrStalled matches the error of a response that had begun and then sent no data for too long; see
// UnlessStalled and failoverhttp.Transport.StallTimeout. It wraps context.DeadlineExceeded.
var ErrStalled = attempts.ErrStalled
