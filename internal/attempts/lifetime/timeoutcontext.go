package lifetime

import (
	"context"
	"errors"
	"sync"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// ExposeTimeout wraps ctx, the context of a Life, so that an attempt timeout appears as
// context.DeadlineExceeded to the transport and its instrumentation. ctx cannot have the timeout as
// its deadline, because a response body or a stream may last longer. It is canceled instead, which
// a client span would report as a cancellation. loop is the retry loop's context for the attempt.
// A context that is derived from the result costs a goroutine while it lives.
func ExposeTimeout(ctx, loop context.Context) context.Context {
	return &timeoutContext{Context: ctx, loop: loop}
}

// timeoutContext reports context.DeadlineExceeded if the attempt timeout has canceled its parent.
type timeoutContext struct {
	context.Context                 //nolint:containedctx // It is a context itself.
	loop            context.Context //nolint:containedctx // It is the retry loop's context for the attempt.

	once     sync.Once
	timedOut bool
}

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
	if key == causeKey && (c.Err() == nil || c.timedOut) {
		return nil
	}
	return c.Context.Value(key)
}
