package attempts

import (
	"context"
	"sync/atomic"
)

// Key is the idempotency key of a call that nothing else makes repeatable. Group is the *failover.Group
// of the call, so that nested calls to other services ignore it.
type Key struct {
	Group any
	Value string
}

// keys is set once the process has used a Key. Until then no call has to search its context for one.
var keys atomic.Bool

// WithKey returns the context for a call that has a Key.
func WithKey(ctx context.Context, k Key) context.Context {
	if !keys.Load() {
		keys.Store(true)
	}
	c := &struct {
		carrier
		key Key
	}{key: k}
	c.derive(ctx).Key = &c.key
	return &c.carrier
}

// WithoutKey returns the context for a call that has no Key.
func WithoutKey(ctx context.Context) context.Context {
	if !keys.Load() || Of(ctx).Key == nil {
		return ctx
	}
	return With(ctx, func(t *Terms) { t.Key = nil })
}
