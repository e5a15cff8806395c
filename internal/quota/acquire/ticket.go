// Package acquire lets groups and transports acquire the quotas of an attempt, and finds them in its context.
package acquire

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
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
	began := clock.Now()
	ctx, c, err := begin(ctx, all, quota.Begin)
	if c == nil {
		return ctx, nil, err
	}
	if clock.Now()-began < minDelay {
		return ctx, c, nil
	}
	return ctx, &delayedTicket{c, busiest(all)}, nil
}

// minDelay is the shortest wait for which a call counts as delayed by a quota.
const minDelay = 100 * time.Millisecond

// delayedTicket is the Ticket of a call that has waited for at least minDelay.
type delayedTicket struct {
	Ticket
	quota string
}

// DelayedBy returns the name of the quota that has delayed the call of a Ticket from Begin, or "".
func DelayedBy(c Ticket) string {
	if delayed, ok := c.(*delayedTicket); ok {
		return delayed.quota
	}
	return ""
}

// busiest returns the name of the quota whose demand is highest in relation to its share.
func busiest(all []*quota.Limiter) (name string) {
	highest := -1.0
	for _, l := range all {
		if l == nil {
			continue
		}
		s := l.Explain()
		if load := s.Wanted / max(s.Level, math.SmallestNonzeroFloat64); load > highest {
			highest = load
			name = l.Name()
		}
	}
	return name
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
