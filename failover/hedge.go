package failover

import (
	"context"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry"
)

// Hedges reports whether the retry policy of the group has a Hedge.
//
// Deprecated: Hedges is for the library's own use. Check Config.Retry.Hedge instead.
func (g *Group) Hedges() bool { return g.current().Retry.Hedge != nil }

// Unhedged is Value without hedging, whatever the group's policy says. Use it for calls that must
// not run twice at the same time. fn runs only on the caller's goroutine, so the variables that
// it refers to need not be on the heap.
func Unhedged[T any](ctx context.Context, g *Group, fn func(context.Context, Endpoint) (T, error)) (T, error) {
	if e := g.pinned(attempts.Of(ctx)); e != nil {
		return fn(ctx, *e)
	}
	return doCall(ctx, g, func(ctx context.Context, e *Endpoint) (T, error) { return fn(ctx, *e) }, nil)
}

// hedgeResult is the result of a first attempt and its hedge, if there was one.
type hedgeResult[T any] struct {
	call    retry.Call // the state of the call after both attempts
	hedged  bool       // whether there was a hedge
	hedgeAt int        // the endpoint that the hedge went to
	at      int        // the endpoint of the attempt whose result counts
	v       T
	ran     bool
	outcome model.Outcome
	err     error
}

// attemptWithHedge makes a first attempt at endpoint at, and sends a hedge if the attempt is slow.
// The hedge goes where a retry would go.
func attemptWithHedge[T any](ctx context.Context, terms *attempts.Terms, g *Group, r *endpointTable, at int, c retry.Call, fn attemptFunc[T]) hedgeResult[T] {
	p := hedgeResult[T]{at: at}
	other, ran, timeout := -1, false, g.current().Retry.AttemptTimeout
	outcomes := [2]model.Outcome{model.Neutral, model.Neutral} // of the first attempt and of the hedge
	to := func() (route retry.Route) {
		other, route = r.hedgeRoute(at)
		return route
	}
	//nolint:staticcheck // it is deprecated for programs, since a group does this for them
	v, hedge, err := retry.Hedged(ctx, &c, &r.targets[at].tailLatency, to, func(ctx context.Context, c *retry.Call) (v T, err error) {
		t, terms, ticket := r.targets[at], terms, limits.Ticket(nil)
		if c.Number() > 1 { // this is the hedge, which has its own Terms
			t, terms = r.targets[other], attempts.Of(ctx)
			if ctx, ticket, err = g.acquireQuotasNow(ctx, t); err != nil {
				return v, err
			}
			defer endTicket(ticket) // in case fn panics
		}
		v, sent, outcome, err := attempt(ctx, terms, t, c, attemptOptions{timeout: timeout}, fn)
		outcomes[min(c.Number(), 2)-1] = outcome
		if settleTicket(ticket, sent, err); c.Number() == 1 {
			ran = sent
		}
		return v, err
	})
	p.call, p.v, p.ran, p.outcome, p.err = c, v, ran, outcomes[0], err
	p.hedged, p.hedgeAt = c.Number() > 1, other
	if hedge {
		p.at, p.ran, p.outcome = other, true, outcomes[1]
	}
	return p
}

// hedgeRoute returns the endpoint for the hedge of a first attempt at endpoint at. The route has
// ModeNone, which forbids the hedge, unless both endpoints are fully healthy. An attempt at a
// throttled or half-open endpoint is a probe, and its result would be lost if a hedge cancelled it.
func (r *endpointTable) hedgeRoute(at int) (int, retry.Route) {
	other, ok := r.Hedge(r, at)
	to := r.retryRoute(other)
	if !ok || !r.targets[at].fullyHealthy() || !r.targets[other].fullyHealthy() {
		to.Mode = retry.ModeNone
	}
	return other, to
}

// fullyHealthy reports whether the endpoint's breaker is closed and nothing restricts its retries.
func (t *target) fullyHealthy() bool {
	s := t.breaker.Status()
	return s.State == breaker.Closed && s.Retries == retry.ModeAll && !t.unresolved()
}
