package failovergrpc

import (
	"context"
	"errors"
	"sync"

	"github.com/murmuration-go/murmuration/failover/internal/lifetime"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

// exposeTimeout makes an attempt timeout appear as DEADLINE_EXCEEDED to gRPC and its
// instrumentation while a stream waits for a connection. With a ready connection, opening rarely
// blocks, and a timeoutContext would only cost every healthy stream a goroutine.
func (o *streamAttempt) exposeTimeout() {
	if o.life.CancelFunc() != nil && !o.ready() {
		o.Context = &timeoutContext{Context: o.Context, loop: o.loop}
	}
}

// timeoutContext reports context.DeadlineExceeded if the attempt timeout has canceled its parent.
// The parent cannot have the timeout as its deadline, because the stream may last longer.
type timeoutContext struct {
	context.Context                 //nolint:containedctx // It is a context itself.
	loop            context.Context //nolint:containedctx // It is the retry loop's context for the attempt.

	once     sync.Once
	timedOut bool
}

// cancelKey is the key by which package context finds a cancelable parent and its cause.
var cancelKey = lifetime.KeyOf(context.Cause)

// Err implements context.Context.
func (c *timeoutContext) Err() error {
	err := c.Context.Err()
	if err == nil {
		return nil
	}
	c.once.Do(func() { c.timedOut = errors.Is(context.Cause(c.loop), attempts.ErrTimeout) })
	if c.timedOut {
		return context.DeadlineExceeded
	}
	return err
}

// Value implements context.Context. It hides the cancelable parent, from which derived contexts
// would inherit Canceled, unless that parent has ended for another reason than the timeout.
func (c *timeoutContext) Value(key any) any {
	if key == cancelKey && (c.Err() == nil || c.timedOut) {
		return nil
	}
	return c.Context.Value(key)
}
