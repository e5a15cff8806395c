package breaker

import (
	"context"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// Allow is the two-step form of Do, for calls that cannot be wrapped in a function. It
// returns either a *OpenError or a function done. Call done with the call's error when the
// call has ended; only the first time counts. If done is never called, nothing blocks
// forever, but the call stays counted as in flight.
//
// done cannot see the caller's context. If the caller has cancelled the call, pass an error marked
// by Neutral, or it counts as a failure.
func (b *Breaker) Allow() (done func(error), err error) {
	ctx := context.Background()
	var begun health.Attempt
	if err := begun.Begin(ctx, attempts.Of(ctx), b.record, health.First); err != nil {
		return nil, err
	}
	at := &struct {
		health.Attempt
		done atomic.Bool
	}{Attempt: begun}
	return func(err error) {
		if !at.done.Swap(true) {
			var result attempts.Result
			if err != nil {
				result = attempts.Classify(ctx, err, false, nil)
			}
			at.End(ctx, &result)
		}
	}, nil
}
