package breaker

import (
	"context"
	"sync/atomic"
)

// Allow is the two-step form of Do, for calls that cannot be wrapped in a function. It
// returns either a *OpenError or a function done. Call done with the call's error when the
// call has ended; only the first time counts. If done is never called, nothing blocks
// forever, but the call stays counted as in flight.
//
// done cannot know why the caller gave up. If the caller has cancelled the call, pass an
// error marked by Neutral, or it counts as a failure.
func (b *Breaker) Allow() (done func(error), err error) {
	ctx := context.Background()
	var begun attempt
	if err := b.begin(ctx, &begun, 1); err != nil {
		return nil, b.refused(ctx, &begun, err)
	}
	at := &struct {
		attempt
		done atomic.Bool
	}{attempt: begun}
	return func(err error) {
		if !at.done.Swap(true) {
			_ = b.end(ctx, &at.attempt, err)
		}
	}, nil
}
