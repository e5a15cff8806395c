package otel

import (
	"context"

	"github.com/murmuration-go/murmuration/failover"
)

// Instrument adds the hooks of Retry, Budget, Breaker and Failover to a failover.Config. Hooks that are set there
// already are kept, and run first. Call it once for each Config. A gossip.Config and a quota.Config need those of Gossip and
// Quota.
func (t *Telemetry) Instrument(c *failover.Config) {
	calls, ours := &c.Retry.Hooks, t.Retry()
	calls.CallStart = within(calls.CallStart, ours.CallStart)
	calls.CallEnd = both2(calls.CallEnd, ours.CallEnd)
	calls.AttemptStart = within(calls.AttemptStart, ours.AttemptStart)
	calls.AttemptEnd = both3(calls.AttemptEnd, ours.AttemptEnd)
	calls.Wait = both4(calls.Wait, ours.Wait)
	calls.Queued = both3(calls.Queued, ours.Queued)
	calls.Decided = both2(calls.Decided, ours.Decided)

	budget, tokens := &c.Budget.Hooks, t.Budget()
	budget.Made = both2(budget.Made, tokens.Made)
	budget.Lent = both2(budget.Lent, tokens.Lent)
	budget.Borrowed = both2(budget.Borrowed, tokens.Borrowed)
	budget.Burned = both2(budget.Burned, tokens.Burned)

	breaker, states := &c.Breaker.Hooks, t.Breaker()
	breaker.StateChange = both4(breaker.StateChange, states.StateChange)
	breaker.Refused = both2(breaker.Refused, states.Refused)

	group, moves := &c.Hooks, t.Failover()
	group.Made = both1(group.Made, moves.Made)
	group.Routed = both4(group.Routed, moves.Routed)
	group.DivertedFor = both2(group.DivertedFor, moves.DivertedFor)
	group.Refused = both3(group.Refused, moves.Refused)
	group.Incident = both1(group.Incident, moves.Incident)
}

// These return a hook that calls theirs, if there is one, and then ours.

func within[A any](theirs, ours func(context.Context, A) context.Context) func(context.Context, A) context.Context {
	if theirs == nil {
		return ours
	}
	return func(ctx context.Context, a A) context.Context { return ours(theirs(ctx, a), a) }
}

func both1[A any](theirs, ours func(A)) func(A) {
	if theirs == nil {
		return ours
	}
	return func(a A) { theirs(a); ours(a) }
}

func both2[A, B any](theirs, ours func(A, B)) func(A, B) {
	if theirs == nil {
		return ours
	}
	return func(a A, b B) { theirs(a, b); ours(a, b) }
}

func both3[A, B, C any](theirs, ours func(A, B, C)) func(A, B, C) {
	if theirs == nil {
		return ours
	}
	return func(a A, b B, c C) { theirs(a, b, c); ours(a, b, c) }
}

func both4[A, B, C, D any](theirs, ours func(A, B, C, D)) func(A, B, C, D) {
	if theirs == nil {
		return ours
	}
	return func(a A, b B, c C, d D) { theirs(a, b, c, d); ours(a, b, c, d) }
}
