package call

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// ErrNoReturn is retry.ErrNoReturn.
var ErrNoReturn = errors.New("retry: the call ended by a panic or by runtime.Goexit")

// StartHook calls a CallStart hook, which may be nil. It returns the context for the call and, if
// timed is set, its start time.
func StartHook(ctx context.Context, hook func(context.Context, string) context.Context, service string, timed bool) (_ context.Context, start time.Duration) {
	if hook != nil {
		ctx = hook(ctx, service)
	}
	if timed {
		start = clock.Now()
	}
	return ctx, start
}

// WithHooks runs fn between the hooks for the start and the end of an attempt, which may be nil. A
// is retry.Attempt, which this package cannot import.
func WithHooks[A any](ctx context.Context, start func(context.Context, A) context.Context, end func(context.Context, A, error), a A, fn func(context.Context) error) (err error) {
	if start != nil {
		ctx = start(ctx, a)
	}
	if end != nil {
		err = ErrNoReturn // the hook sees this error if fn panics
		defer func() { end(ctx, a, err) }()
	}
	err = fn(ctx)
	return err
}
