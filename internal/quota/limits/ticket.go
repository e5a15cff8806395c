package limits

import (
	"context"
	"io"
	"slices"
	"time"
)

// Ticket is a *quota.Call: a call that has acquired its quotas.
type Ticket interface {
	Context() context.Context
	Answered(header map[string][]string, refused bool)
	AnsweredHTTP(status int, header map[string][]string, body *io.ReadCloser, length int64)
	Keep() (end func())
	Cancel()
	End()
}

// Begin waits until all of the quotas admit a call, and returns the context for it. Nil quotas are
// ignored. The Ticket is nil if there are no others.
func Begin(ctx context.Context, all []*Limiter) (context.Context, Ticket, error) {
	ctx, c, _, err := begin(ctx, all, false)
	return ctx, c, err
}

// Try is like Begin for a call that cannot wait and has an alternative. Its error is therefore not
// a rejection, and reaches no hook or counter. wait is the time until the quota will have capacity.
func Try(ctx context.Context, all []*Limiter) (_ context.Context, _ Ticket, wait time.Duration, _ error) {
	return begin(ctx, all, true)
}

func begin(ctx context.Context, all []*Limiter, try bool) (context.Context, Ticket, time.Duration, error) {
	i := slices.IndexFunc(all, func(l *Limiter) bool { return l != nil })
	if i < 0 {
		// Hides the Ticket of an enclosing call.
		return context.WithValue(ctx, TicketKey{}, nil), nil, 0, nil
	}
	c, wait, err := all[i].begin(ctx, all, try)
	if err != nil {
		return ctx, nil, wait, err
	}
	return c.Context(), c, 0, nil
}

// TicketKey is the context key of a Ticket.
type TicketKey struct{}

// TicketOf returns the Ticket that a context belongs to, or nil.
func TicketOf(ctx context.Context) Ticket {
	c, _ := ctx.Value(TicketKey{}).(Ticket)
	return c
}

// Keep makes the caller responsible for ending the Ticket of a context. end is nil if no quota
// needs that.
func Keep(ctx context.Context) (end func()) {
	if c := TicketOf(ctx); c != nil {
		return c.Keep()
	}
	return nil
}

// EndWith arranges for end, a result of Keep, to be called when ctx ends. It returns the function to
// use in place of end, which is nil if end is nil.
func EndWith(ctx context.Context, end func()) func() {
	if end == nil || ctx.Done() == nil {
		return end
	}
	stop := context.AfterFunc(ctx, end)
	return func() {
		stop()
		end()
	}
}

type noWaitKey struct{}

// WithoutWait returns a context whose calls do not wait for quota. It is for hedges, which are
// useless if they have to wait.
func WithoutWait(ctx context.Context) context.Context {
	return context.WithValue(ctx, noWaitKey{}, true)
}

// NoWait reports whether the context comes from WithoutWait.
func NoWait(ctx context.Context) bool { return ctx.Value(noWaitKey{}) != nil }
