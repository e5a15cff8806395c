package lifetime

import (
	"context"
	"time"
)

// Detach returns a context that has the values of loop, which is the retry loop's context for an
// attempt, but that ends only with the caller's context. It returns nil if loop does so anyway.
func Detach(caller, loop context.Context) context.Context {
	if _, without, ok := onlyTimeout(caller, loop); ok {
		return without
	}
	if loop.Done() == caller.Done() {
		return nil
	}
	return &joined{caller, loop}
}

// Alarm is a function that waits for the timeout of an attempt.
type Alarm struct {
	timer *time.Timer
	stop  func() bool // used instead of timer if the timeout is not at a fixed time
}

// AtTimeout runs f on its own goroutine when loop ends. f may also run if the caller's context ends.
func AtTimeout(caller, loop context.Context, f func()) Alarm {
	if left, _, ok := onlyTimeout(caller, loop); ok {
		return Alarm{timer: time.AfterFunc(left, f)}
	}
	return Alarm{stop: context.AfterFunc(loop, f)}
}

// Stop keeps the function from running, unless it has started.
func (a Alarm) Stop() {
	if a.timer != nil {
		a.timer.Stop()
		return
	}
	a.stop()
}
