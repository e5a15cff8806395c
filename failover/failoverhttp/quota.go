package failoverhttp

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/internal/quota/httpquota"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// This file connects an attempt to the quotas of its group, and to those of a quotahttp.Transport in
// its base. If one of the latter is full, the attempt ends unsent, and the group waits for the quota
// and restarts it. A wait inside the base would count as latency of the endpoint.

// reportToQuotas passes a response to the group's quotas. code is its HTTP status, or the
// equivalent of its grpc-status.
func (a *attempt) reportToQuotas(resp *http.Response, code int) {
	c := acquire.TicketOf(a.loop)
	if c == nil {
		return
	}
	if a.quotas.acquired() != nil && a.quotas.paid != nil {
		return // The quotahttp.Transport has already reported to the same Ticket.
	}
	if code != http.StatusTooManyRequests { // in gRPC no other code is a quota rejection
		code = resp.StatusCode
	}
	httpquota.Report(c, code, resp)
}

// quotaContext is the context of an attempt whose base contains a quotahttp.Transport. It
// implements acquire.Acquirer. The methods that the attempt calls accept a nil quotaContext.
type quotaContext struct {
	context.Context
	trace *connTrace
	loan  *requestBody // the body, if it cannot be rewound
	// The quotas that the group has acquired after an earlier attempt found them full.
	paid []*quota.Limiter

	mu     sync.Mutex
	asked  bool // Begin has been called
	ticket acquire.Ticket
	full   error // set if the last Begin found a quota full
}

// withQuotas gives the request of an attempt a quotaContext.
func (a *attempt) withQuotas(out *http.Request) {
	a.quotas = &quotaContext{Context: out.Context(), trace: a.trace}
	if !a.canRewind() {
		a.quotas.loan = a.body
	}
	// A hedge inherits the context of the first attempt, but not its quota.
	if !attempts.IsHedge(a.loop, a.ctx) {
		a.quotas.paid, _ = a.loop.Value(acquire.PaidKey{}).([]*quota.Limiter)
	}
	*out = *out.WithContext(a.quotas)
}

// Value implements context.Context.
func (b *quotaContext) Value(key any) any {
	if key == (acquire.AcquirerKey{}) {
		return b
	}
	return b.Context.Value(key)
}

// Begin implements acquire.Acquirer. The request waits in the base instead if the group could not
// restart the attempt, or does not know its cost.
func (b *quotaContext) Begin(ctx context.Context, all []*quota.Limiter, sameCost func(a, b context.Context, all []*quota.Limiter) bool) (_ acquire.Ticket, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := !b.asked
	b.asked, b.full = true, nil
	switch {
	case !first: // A wrapper sends a second request within this attempt.
		return nil, nil
	case slices.Equal(all, b.paid): // This is the restarted attempt.
		b.ticket = acquire.TicketOf(b.Context)
	case b.paid == nil && b.untouched() && sameCost(ctx, b.Context, all):
		_, b.ticket, _, err = acquire.Try(ctx, all)
		if err != nil {
			b.full = &acquire.FullError{Quotas: slices.Clone(all), Err: err}
		}
	default:
		return nil, nil
	}
	return b.ticket, err
}

// untouched reports whether the base has neither got a connection nor read a body that cannot be
// read again.
func (b *quotaContext) untouched() bool {
	_, _, got := b.trace.seen()
	return !got && (b.loan == nil || b.loan.unread())
}

// fullError returns a *acquire.FullError if the attempt failed for that reason, however the base has
// wrapped or replaced the error.
func (b *quotaContext) fullError() error {
	if b == nil || !b.untouched() {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.full
}

// acquired returns the Ticket that Begin has returned, or nil.
func (b *quotaContext) acquired() acquire.Ticket {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ticket
}

// releaseSlots releases the concurrency slots of a failed attempt. Its body may stay open until the
// next attempt is sent, which may need the slots.
func (b *quotaContext) releaseSlots() {
	if c := b.acquired(); c != nil {
		if end := c.Keep(); end != nil { // Keep hands over the function that frees the slots.
			end()
		}
	}
}
