package limits

import "context"

// TicketKey is the context key of a quota.Call.
type TicketKey struct{}

type noWaitKey struct{}

// WithoutWait returns a context whose calls do not wait for quota. It is for hedges, which are
// useless if they have to wait.
func WithoutWait(ctx context.Context) context.Context {
	return context.WithValue(ctx, noWaitKey{}, true)
}

// NoWait reports whether the context comes from WithoutWait.
func NoWait(ctx context.Context) bool { return ctx.Value(noWaitKey{}) != nil }
