package failoverhttp

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// tellQuotas tells the group's quotas of a response. code is its status, or what its grpc-status stands for.
func (a *attempt) tellQuotas(resp *http.Response, code int) {
	c := limits.TicketOf(a.loop)
	if c == nil || a.quotas.taken() != nil && a.quotas.paid != nil { // the quotahttp.Transport has told the same Call
		return
	}
	if code != http.StatusTooManyRequests { // in gRPC nothing else is a refusal
		code = resp.StatusCode
	}
	c.AnsweredHTTP(code, resp.Header, &resp.Body, resp.ContentLength)
}

// quotaContext is the context of an attempt whose base has a quotahttp.Transport in it. It implements limits.Below. A nil quotaContext knows nothing.
type quotaContext struct {
	context.Context
	trace *connTrace
	loan  *requestBody      // the body, if it cannot be rewound
	paid  []*limits.Limiter // what the group has taken for the attempt, after an earlier one had found no room

	mu    sync.Mutex
	asked bool
	call  limits.Ticket
	full  error
}

// withQuotas gives the request of an attempt a quotaContext.
func (a *attempt) withQuotas(out *http.Request) {
	a.quotas = &quotaContext{Context: out.Context(), trace: a.trace}
	if !a.canRewind() {
		a.quotas.loan = a.body
	}
	if !attempts.IsHedge(a.loop, a.ctx) { // whose context comes from that of the first attempt
		a.quotas.paid, _ = a.loop.Value(limits.PaidKey{}).([]*limits.Limiter)
	}
	*out = *out.WithContext(a.quotas)
}

// Value implements context.Context.
func (b *quotaContext) Value(key any) any {
	if key == (limits.BelowKey{}) {
		return b
	}
	return b.Context.Value(key)
}

// Begin implements limits.Below. A request waits where it is if the group could not make the attempt anew, or does not know what it costs.
func (b *quotaContext) Begin(ctx context.Context, all []*limits.Limiter, sameCost func(a, b context.Context, all []*limits.Limiter) bool) (_ limits.Ticket, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := !b.asked
	b.asked, b.full = true, nil
	switch {
	case first && slices.Equal(all, b.paid):
		b.call = limits.TicketOf(b.Context)
	case first && b.paid == nil && b.untouched() && sameCost(ctx, b.Context, all):
		if _, b.call, _, err = limits.Try(ctx, all); err != nil {
			b.full = &limits.FullError{Quotas: slices.Clone(all), Err: err}
		}
	default:
		return nil, nil
	}
	return b.call, err
}

// untouched reports whether the base has neither got a connection nor read a body that cannot be read again.
func (b *quotaContext) untouched() bool {
	_, _, got := b.trace.seen()
	return !got && (b.loan == nil || b.loan.unread())
}

// noRoom returns a *limits.FullError if that is why the attempt has failed, in whatever words the base says so.
func (b *quotaContext) noRoom() error {
	if b == nil || !b.untouched() {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.full
}

// taken returns the Call that Begin has returned, or nil.
func (b *quotaContext) taken() limits.Ticket {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.call
}

// free frees the places of an attempt that has failed. Its body is closed only when the next one is sent, which may need them.
func (b *quotaContext) free() {
	if c := b.taken(); c != nil {
		if end := c.Keep(); end != nil {
			end()
		}
	}
}
