package attempts

import (
	"context"
	"sync/atomic"
	"time"
)

// A server may be slow only because its dependencies are. It reports to its clients how long it
// waited for them, and only the rest of the latency counts against the server.

// WaitReport is the context that receives that time for an attempt without a timeout, which has no
// Context of its own.
type WaitReport struct {
	context.Context //nolint:containedctx // it is a context itself
	downstream      atomic.Int64
}

type waitReportKey struct{}

// NewWaitReport returns a child of ctx.
func NewWaitReport(ctx context.Context) *WaitReport { return &WaitReport{Context: ctx} }

// Value implements context.Context.
func (r *WaitReport) Value(key any) any {
	if key == (waitReportKey{}) {
		return r
	}
	return r.Context.Value(key)
}

// DownstreamTime returns the time from SetDownstreamTime, or 0 for a nil WaitReport.
func (r *WaitReport) DownstreamTime() time.Duration {
	if r == nil {
		return 0
	}
	return time.Duration(r.downstream.Load())
}

// SetDownstreamTime records that the endpoint of the attempt with context ctx spent d waiting for
// its own dependencies. It has no effect unless the attempt has a timeout or a WaitReport.
func SetDownstreamTime(ctx context.Context, d time.Duration) {
	if c := Of(ctx).bounded; c != nil {
		c.downstream.Store(int64(d))
	}
	if r, ok := ctx.Value(waitReportKey{}).(*WaitReport); ok {
		r.downstream.Store(int64(d))
	}
}

// DownstreamTime returns the time from SetDownstreamTime, or 0 for a nil Context.
func (c *Context) DownstreamTime() time.Duration {
	if c == nil {
		return 0
	}
	return time.Duration(c.downstream.Load())
}
