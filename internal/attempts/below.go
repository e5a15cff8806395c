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

// Waited returns what Below has noted. A nil Context knows nothing.
func (c *Context) Waited() time.Duration {
	if c == nil {
		return 0
	}
	return time.Duration(c.below.Load())
}
