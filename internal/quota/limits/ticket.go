package limits

import (
	"context"
	"io"
	"slices"
	"time"
)

// Ticket is a *quota.Call, which has got what it needs.
type Ticket interface {
	Context() context.Context
	Answered(header map[string][]string, refused bool)
	AnsweredHTTP(status int, header map[string][]string, body *io.ReadCloser, length int64)
	Keep() (end func())
	Cancel()
	End()
}

// Begin waits until a call may go that needs all of the quotas, of which some may be nil, and returns the context for it. A call that needs
// none is nil.
func Begin(ctx context.Context, all []*Limiter) (context.Context, Ticket, error) {
	ctx, c, _, err := begin(ctx, all, false)
	return ctx, c, err
}

// Try is Begin for a call that goes now, and else looks for room elsewhere. So its error is no refusal, and no hook or counter hears of
// it. wait says when there will be room then.
func Try(ctx context.Context, all []*Limiter) (_ context.Context, _ Ticket, wait time.Duration, _ error) {
	return begin(ctx, all, true)
}

func begin(ctx context.Context, all []*Limiter, try bool) (context.Context, Ticket, time.Duration, error) {
	i := slices.IndexFunc(all, func(l *Limiter) bool { return l != nil })
	if i < 0 {
		return context.WithValue(ctx, TicketKey{}, nil), nil, 0, nil // the call may be made in one that has a Ticket
	}
	c, wait, err := all[i].begin(ctx, all, try)
	if err != nil {
		return ctx, nil, wait, err
	}
	return c.Context(), c, 0, nil
}

// TicketKey is the key by which a Ticket's context has it.
type TicketKey struct{}

// TicketOf returns the Ticket that a context belongs to, or nil.
func TicketOf(ctx context.Context) Ticket {
	c, _ := ctx.Value(TicketKey{}).(Ticket)
	return c
}

// Keep makes the caller say when the Ticket has ended that a context belongs to. end is nil if no quota needs that.
func Keep(ctx context.Context) (end func()) {
	if c := TicketOf(ctx); c != nil {
		return c.Keep()
	}
	return nil
}

type hurriedKey struct{}

// Hurry returns a context whose calls do not wait for their turn. It is for hedges: one that would have to wait makes nothing faster.
func Hurry(ctx context.Context) context.Context { return context.WithValue(ctx, hurriedKey{}, true) }

// Hurried reports whether a call does not wait for its turn.
func Hurried(ctx context.Context) bool { return ctx.Value(hurriedKey{}) != nil }
