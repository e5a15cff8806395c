package attempts

import (
	"context"
	"time"
)

// A server may be slow only because its dependencies are. It reports to its clients how long it
// waited for them, and only the rest of the latency counts against the server.

// SetDownstreamTime records that the endpoint of the attempt with context ctx spent d waiting for
// its own dependencies. It has no effect unless the attempt has a timeout.
func SetDownstreamTime(ctx context.Context, d time.Duration) {
	if c := Of(ctx).bounded; c != nil {
		c.downstream.Store(int64(d))
	}
}

// DownstreamTime returns the time from SetDownstreamTime, or 0 for a nil Context.
func (c *Context) DownstreamTime() time.Duration {
	if c == nil {
		return 0
	}
	return time.Duration(c.downstream.Load())
}
