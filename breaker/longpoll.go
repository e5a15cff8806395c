package breaker

import (
	"context"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// WithLongPoll returns a context that marks calls as long polls, which wait for news and
// usually end at their own deadline without any. Such an end then counts neither for nor
// against the endpoint. Without the mark it is a failure, because it looks the same as an
// endpoint that never answers.
//
// Answers, errors and timeouts of single attempts count as usual, so set
// retry.Policy.AttemptTimeout to more than the length of a poll. The mark also works for
// calls through packages failover, failoverhttp and failovergrpc.
func WithLongPoll(ctx context.Context) context.Context {
	return attempts.With(ctx, func(t *attempts.Terms) { t.LongPoll = true })
}
