package failover

import (
	"context"

	"github.com/murmuration-go/murmuration/failover/internal/lifetime"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/retry"
)

// hasAttemptHooks reports whether any hook wants to know of attempts.
func (c *Config) hasAttemptHooks() bool {
	return c.Hooks.Diverted != nil || c.Hooks.DivertedFor != nil || c.Hooks.Routed != nil || c.Retry.Hooks.Attempts()
}

// runWithHooks tells the hooks of an attempt, and runs fn unless nobody knows yet where the endpoint is. left is how a diverted attempt has
// left home, and nil for any other.
func runWithHooks[T any](ctx context.Context, t *target, c *retry.Call, left *diversion, fn func(context.Context, *Endpoint) (T, error)) (v T, err error) {
	g := t.group
	if h := g.config.Hooks.Diverted; h != nil && left != nil {
		h(ctx, g.service, left.from.Name, left.to.Name)
	}
	if h := g.config.Hooks.DivertedFor; h != nil && left != nil {
		h(ctx, left.reason(g))
	}
	if h := g.config.Hooks.Routed; h != nil {
		h(ctx, g.service, t.Name, c.Number())
	}
	if t.unresolved() {
		return v, errUnresolved
	}
	a := c.Attempt(g.service, t.Name)
	a.Internal = t.Internal
	err = g.current().Retry.Hooks.Attempt(ctx, a, func(ctx context.Context) (err error) {
		v, err = fn(ctx, &t.Endpoint)
		return err
	})
	return v, err
}

// awaitValueEnd waits until v has ended, if v outlives its attempt (as a stream does). It is for a hook that wants
// to know when the call ends.
func awaitValueEnd[T any](v T) error {
	if l, ok := any(v).(lifetime.Value); ok {
		return l.Outlive()
	}
	return nil
}

// reportEjection tells the hook of a call that avoids t, if the cluster has decided that.
func (g *Group) reportEjection(ctx context.Context, t *target) {
	if a := t.Advice().Avoided(clock.Now()); a.Share > 0 {
		g.current().Retry.Hooks.Decided(ctx, retry.Decision{
			Kind: retry.DecisionEjected, Service: g.service, Endpoint: t.Name,
			Age: a.Age, Reporters: a.Evidence.Reporters, Failures: a.Evidence.Failures, Outcomes: a.Evidence.Outcomes,
		})
	}
}
