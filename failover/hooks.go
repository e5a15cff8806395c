package failover

import (
	"context"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts/lifetime"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/retry"
)

// This file runs the hooks that observe attempts.

// hasAttemptHooks reports whether any hook observes attempts.
func (c *Config) hasAttemptHooks() bool {
	return c.Hooks.Diverted != nil || c.Hooks.DivertedFor != nil || c.Hooks.Routed != nil ||
		c.Retry.Hooks.AttemptStart != nil || c.Retry.Hooks.AttemptEnd != nil
}

// runWithHooks calls the attempt hooks and runs fn. If t is an unresolved DNS name, it returns
// errUnresolved without running fn. diverted is zero unless the attempt is a spillover.
func runWithHooks[T any](ctx context.Context, t *target, c *call.Count, diverted *diversion, fn attemptFunc[T]) (v T, err error) {
	g := t.group
	if h := g.current().Hooks.Diverted; h != nil && diverted.from != nil {
		h(ctx, g.service, diverted.from.Name, diverted.to.Name)
	}
	if h := g.current().Hooks.DivertedFor; h != nil && diverted.from != nil {
		h(ctx, diverted.reason())
	}
	if h := g.current().Hooks.Routed; h != nil {
		h(ctx, g.service, t.Name, c.Number())
	}
	if t.unresolved() {
		return v, errUnresolved
	}
	a := retry.Attempt{Service: g.service, Endpoint: t.Name, Internal: t.Internal, Number: c.Number(), HedgedAfter: c.HedgedAfter, Token: retry.TokenSource(c.Token.Source())}
	hooks := &g.current().Retry.Hooks
	err = call.WithHooks(ctx, hooks.AttemptStart, hooks.AttemptEnd, a, func(ctx context.Context) (err error) {
		v, err = fn(ctx, &t.Endpoint)
		return err
	})
	return v, err
}

// awaitValueEnd waits until v has ended, if v outlives its attempt as a stream does, so that the
// CallEnd hook sees the real end of the call.
func awaitValueEnd[T any](v T) error {
	if l, ok := any(v).(lifetime.Value); ok {
		return l.Outlive()
	}
	return nil
}

// reportEjection calls the Decided hook for a call that skips t, if the cluster has ejected t.
func (t *target) reportEjection(ctx context.Context) {
	if a := t.Advice().Ejected(clock.Now()); a.Share > 0 {
		t.group.current().Retry.Hooks.Decided(ctx, retry.Decision{
			Kind: inspect.DecisionEjected, Service: t.group.service, Endpoint: t.Name,
			Age: a.Age, Reporters: a.Evidence.Reporters, Failures: a.Evidence.Failures, Outcomes: a.Evidence.Outcomes,
		})
	}
}
