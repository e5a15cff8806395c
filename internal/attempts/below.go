package attempts

import (
	"context"
	"time"
)

// A server that calls others may take long to answer because these do. It tells its clients for how much of its time it
// has waited for them, and only the rest is evidence about the server.

// Below notes that the endpoint of the attempt with the context ctx has waited for so long for services that it
// calls. It has no effect unless the attempt has a timeout.
func Below(ctx context.Context, d time.Duration) {
	if c := Of(ctx).bounded; c != nil {
		c.below.Store(int64(d))
	}
}

// WaitedError stands for the success of an attempt whose endpoint has waited for services that it calls. A group gives
// it to its breaker, which returns nil in its place.
type WaitedError struct{ For time.Duration }

func (e *WaitedError) Error() string {
	return "the endpoint has waited for others for " + e.For.String()
}

// Success returns the error with which an attempt that has succeeded ends for its breaker, mostly nil. A nil Context
// knows nothing.
func (c *Context) Success() error {
	if c == nil {
		return nil
	}
	if d := time.Duration(c.below.Load()); d > 0 {
		return &WaitedError{d}
	}
	return nil
}
