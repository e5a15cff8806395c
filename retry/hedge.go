package retry

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// Hedge makes a call send a second attempt while its first one is still running. The call takes the
// first success. It cancels the other attempt, with ErrSuperseded as the cause, and returns once
// both have ended. If one attempt fails, the call waits for the other, unless the error is not
// retryable: such an error ends the call. In a failover.Group, the other attempt gets a grace period
// first if its endpoint rarely returns such errors.
//
// Only the first attempt of a call can be hedged. The hedge counts towards MaxAttempts as attempt
// 2, and costs a token of the Budget like a retry. No hedge is sent if the budget has no token, if
// too little time is left before the deadline, or while the cluster restricts retries in any way.
// The call then continues without one.
//
// If both attempts succeed, the second value is discarded, and closed if it is an io.Closer. The
// contexts of both attempts end with the call at the latest, so the value that fn returns must not
// depend on its context.
type Hedge struct {
	// Delay is how long the first attempt runs before the hedge is sent. Zero means the 95th
	// percentile of the latency of first attempts, but at least 1 ms. A failover.Group measures
	// that for each endpoint, and Do and Value for each Budget. There is no estimate, and so no
	// hedge, without a Budget or until 65 first attempts have succeeded.
	Delay time.Duration
}

// WithoutHedge returns a context whose calls are never hedged, whatever their Policy says.
// Use it for calls that must not run twice at the same time.
func WithoutHedge(ctx context.Context) context.Context {
	return attempts.With(ctx, func(t *attempts.Terms) { t.Unhedged = true })
}
