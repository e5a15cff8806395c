package breaker

import (
	"context"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// WithLongPoll returns a context that marks calls as long polls, which wait for an event and
// usually reach their deadline without one. That outcome is then neutral. Without the mark it is a
// failure, because it is indistinguishable from an unresponsive endpoint.
//
// Responses, errors and timeouts of single attempts count as usual, so set
// retry.Policy.AttemptTimeout to more than the length of a poll. The mark also works for calls
// through packages failover, failoverhttp and failovergrpc.
//
// Also mark an HTTP stream that you read until its deadline, or it counts as a failed call in the
// status, the log and the metrics.
func WithLongPoll(ctx context.Context) context.Context {
	return attempts.With(ctx, func(t *attempts.Terms) { t.LongPoll = true })
}
