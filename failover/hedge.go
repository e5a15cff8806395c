package failover

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
)

// This file races the first attempt of a call against a hedge.

// hedges reports whether the retry policy of the group has a Hedge.
func (c *Config) hedges() bool { return c.Retry.Hedge != nil }

// Unhedged is Value without hedging, whatever the group's policy says. Use it for calls that must
// not run twice at the same time. fn runs only on the caller's goroutine, so the variables that
// it refers to need not be on the heap.
func Unhedged[T any](ctx context.Context, g *Group, fn func(context.Context, Endpoint) (T, error)) (T, error) {
	return doCall(ctx, g, func(ctx context.Context, e *Endpoint) (T, error) { return fn(ctx, *e) }, nil)
}

// hedgeResult is the result of a first attempt and its hedge, if there was one.
type hedgeResult[T any] struct {
	attemptResult
	v       T
	count   call.Count // of the call after both attempts
	hedgeAt int        // the endpoint that the hedge went to; -1 if there was none
	at      int        // the endpoint of the attempt whose result counts
}

// attemptWithHedge makes a first attempt at endpoint at, and sends a hedge if the attempt is slow.
// The hedge goes where a retry would go.
func attemptWithHedge[T any](ctx context.Context, terms *attempts.Terms, g *Group, r *endpointTable, at int, count call.Count, fn attemptFunc[T]) hedgeResult[T] {
	config, other := g.current(), -1
	var results [2]attemptResult // of the first attempt and of the hedge
	h := call.Hedge{Stream: terms.Stream, Delay: config.Retry.Hedge.Delay, Tail: &r.targets[at].tailLatency, Budget: config.calls.Budget, To: func() (route call.Route) {
		other, route = r.hedgeRoute(at)
		return route
	}}
	h.Grace = func(ofHedge bool) time.Duration {
		if ofHedge {
			return r.targets[other].graceFor(ctx, r.targets[at])
		}
		return r.targets[at].graceFor(ctx, r.targets[other])
	}
	v, hedge, _ := call.Hedged(ctx, h, &count, func(ctx context.Context, c *call.Count) (v T, _ attempts.Result) {
		t, terms := r.targets[at], terms
		result := &results[c.Sent]
		var ticket acquire.Ticket
		if c.Sent > 0 { // this is the hedge, which has its own Terms
			var err error
			t, terms = r.targets[other], attempts.Of(ctx)
			if ctx, ticket, err = t.acquireQuotasNow(ctx); err != nil {
				return v, attempts.Result{Err: err, Kind: attempts.Invalid}
			}
			defer endTicket(ticket) // in case fn panics
		} else if g.current().hasQuotas() { // The first attempt must not keep its slot while the hedge streams.
			ticket = acquire.TicketOf(ctx)
		}
		v = attempt(ctx, terms, t, c, &attemptOptions{timeout: config.calls.Timeout}, fn, result)
		settleTicket(ticket, &result.Result)
		return v, result.Result
	})
	if hedge {
		return hedgeResult[T]{results[1], v, count, other, other}
	}
	if count.Sent == 0 {
		other = -1
	}
	return hedgeResult[T]{results[0], v, count, other, at}
}

// hedgeRoute returns the endpoint for the hedge of a first attempt at endpoint at. The route has
// ModeNone, which forbids the hedge, unless both endpoints are fully healthy. An attempt at a
// throttled or half-open endpoint is a probe, and its result would be lost if a hedge cancelled it.
func (r *endpointTable) hedgeRoute(at int) (int, call.Route) {
	other, ok := r.Hedge(r, at)
	to := r.retryRoute(other)
	if !ok || !r.targets[at].fullyHealthy() || !r.targets[other].fullyHealthy() {
		to.Mode = inspect.RetryNone
	}
	return other, to
}

// fullyHealthy reports whether the endpoint's breaker is closed and nothing restricts its retries.
func (t *target) fullyHealthy() bool {
	s := t.Restriction()
	return s.State == breaker.Closed && s.Retries == inspect.RetryAll && !t.unresolved()
}
