// Package acquire lets groups and transports acquire the quotas of an attempt, and finds them in its context.
package acquire

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry/quota"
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
func Begin(ctx context.Context, all []*quota.Limiter) (context.Context, Ticket, error) {
	return begin(ctx, all, quota.Begin)
}

// DelayedBy returns the name of the quota that has delayed the call of a Ticket from Begin, or "".
func DelayedBy(c Ticket) string {
	if l, _ := c.Context().Value(limits.DelayKey{}).(*quota.Limiter); l != nil {
		return l.Name()
	}
	return ""
}

// Try is like Begin for a call that cannot wait and has an alternative. Its error is therefore not
// a rejection, and reaches no hook or counter. wait is the time until the quota will have capacity.
func Try(ctx context.Context, all []*quota.Limiter) (_ context.Context, _ Ticket, wait time.Duration, _ error) {
	ctx, c, err := begin(ctx, all, quota.TryBegin)
	if err == nil {
		return ctx, c, 0, nil
	}
	if rejection, ok := errors.AsType[*quota.Error](err); ok && rejection.Temporary() {
		return ctx, nil, rejection.Wait, err
	}
	return ctx, nil, math.MaxInt64, err
}

func begin(ctx context.Context, all []*quota.Limiter, take func(context.Context, ...*quota.Limiter) (*quota.Call, error)) (context.Context, Ticket, error) {
	if !slices.ContainsFunc(all, func(l *quota.Limiter) bool { return l != nil }) {
		return context.WithValue(ctx, limits.TicketKey{}, nil), nil, nil // This hides the Ticket of an enclosing call.
	}
	c, err := take(ctx, all...)
	if err != nil {
		return ctx, nil, err
	}
	return c.Context(), c, nil
}

// TicketOf returns the Ticket that a context belongs to, or nil.
func TicketOf(ctx context.Context) Ticket {
	c, _ := ctx.Value(limits.TicketKey{}).(Ticket)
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
