package limits

import "context"

// TicketKey is the context key of a quota.Call.
type TicketKey struct{}

// DelayKey is the key under which the context of a quota.Call has the *quota.Limiter that has delayed it, or a
// nil one.
type DelayKey struct{}

// ResumesKey marks a call that has waited for its endpoint, and must not expire behind younger ones.
type ResumesKey struct{}

type noWaitKey struct{}

// WithoutWait returns a context whose calls do not wait for quota. It is for hedges, which are
// useless if they have to wait.
func WithoutWait(ctx context.Context) context.Context {
	return context.WithValue(ctx, noWaitKey{}, true)
}

// NoWait reports whether the context comes from WithoutWait.
func NoWait(ctx context.Context) bool { return ctx.Value(noWaitKey{}) != nil }
