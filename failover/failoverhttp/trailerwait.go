package failoverhttp

import (
	"context"
	"sync/atomic"
	"time"
)

// A gRPC response is idle if neither a message nor the trailer follows its headers within drainGrace. It
// then counts as a success, because it may be a stream without events. But a failure in the trailer can be
// just as late if the server, the network or this process is busy. That success then interrupts the run of
// failures that opens the circuit breaker, or closes the breaker as its probe.

// maxTrailerWait is how long an idle response is awaited in total if it is likely to be a failure.
const maxTrailerWait = 500 * time.Millisecond

// trailerWait decides whether an idle response of an endpoint is awaited for longer than drainGrace. That
// applies to one call at a time, while calls fail with only a trailer. It ends for good with the first wait
// that finds no failure: if it delayed many successes, the failures would seem to dominate.
type trailerWait struct {
	state atomic.Int32
}

// The states of a trailerWait.
const (
	trailerWaitNotNeeded = iota
	trailerWaitAvailable
	trailerWaitTaken
)

// recordFailure records that a call has failed with only a trailer.
func (w *trailerWait) recordFailure() {
	w.state.CompareAndSwap(trailerWaitNotNeeded, trailerWaitAvailable)
}

// recordSuccess records a response that was neither idle nor such a failure.
func (w *trailerWait) recordSuccess() {
	if w.state.Load() == trailerWaitAvailable { // Load spares most calls the write.
		w.state.CompareAndSwap(trailerWaitAvailable, trailerWaitNotNeeded)
	}
}

// take returns how much longer an attempt with the given context may wait, or 0. It leaves most of the
// attempt's time to the caller.
func (w *trailerWait) take(ctx context.Context) time.Duration {
	wait := maxTrailerWait - drainGrace
	if deadline, limited := ctx.Deadline(); limited {
		wait = min(wait, time.Until(deadline)/4)
	}
	if wait <= 0 {
		return 0
	}
	if !w.state.CompareAndSwap(trailerWaitAvailable, trailerWaitTaken) {
		return 0
	}
	return wait
}

// giveBack is called by an attempt whose wait has found a failure.
func (w *trailerWait) giveBack() { w.state.Store(trailerWaitAvailable) }
