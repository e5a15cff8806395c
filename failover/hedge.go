package failover

import (
	"context"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry"
)

// Hedges reports whether the retry policy of the group has a Hedge.
func (g *Group) Hedges() bool { return g.config.Retry.Hedge != nil }

// Unhedged is Value without hedging, whatever the group's policy says. Use it for calls that must
// not run twice at the same time. fn runs only on the caller's goroutine, so the variables that
// it refers to need not be on the heap.
func Unhedged[T any](ctx context.Context, g *Group, fn func(context.Context, Endpoint) (T, error)) (T, error) {
	return doCall(ctx, g, func(ctx context.Context, e *Endpoint) (T, error) { return fn(ctx, *e) }, nil)
}

// hedgeResult is the result of a first attempt and its hedge, if there was one.
type hedgeResult[T any] struct {
	call    retry.Call // its state after both attempts
	hedged  bool       // whether there was a hedge
	hedgeAt int        // the endpoint that the hedge went to
	at      int        // the endpoint of the attempt whose result counts
	v       T
	ran     bool
	err     error
}

// attemptWithHedge is attempt for a first attempt that gets a hedge if it takes long. The hedge goes where
// a retry would go.
func attemptWithHedge[T any](ctx context.Context, terms *attempts.Terms, g *Group, r *endpointTable, at int, c retry.Call, fn func(context.Context, *Endpoint) (T, error)) hedgeResult[T] {
	p := hedgeResult[T]{at: at}
	other, ran, limit := -1, false, g.current().Retry.AttemptTimeout
	to := func() (route retry.Route) {
		other, route = r.hedgeRoute(at)
		return route
	}
	//nolint:staticcheck // it is deprecated for programs, since a group does this for them
	v, hedge, err := retry.Hedged(ctx, &c, &r.targets[at].tailLatency, to, func(ctx context.Context, c *retry.Call) (v T, err error) {
		t, terms, taken := r.targets[at], terms, limits.Ticket(nil)
		if c.Number() > 1 { // the hedge, whose context says so
			t, terms = r.targets[other], attempts.Of(ctx)
			if ctx, taken, err = g.acquireQuotasNow(ctx, t); err != nil {
				return v, err
			}
			defer endTicket(taken) // in case fn panics
		}
		v, sent, err := attempt(ctx, terms, t, c, attemptOptions{timeout: limit}, fn)
		if settleTicket(taken, sent, err); c.Number() == 1 {
			ran = sent
		}
		return v, err
	})
	p.call, p.v, p.ran, p.err = c, v, ran, err
	p.hedged, p.hedgeAt = c.Number() > 1, other
	if hedge {
		p.at, p.ran = other, true
	}
	return p
}

// hedgeRoute returns the endpoint for the hedge of a first attempt at endpoint at. The route has
// ModeNone if there must be no hedge. That is so unless both endpoints are healthy: an endpoint
// that is dimmed or half-open is being probed, and hedging may cancel the probe, which then tells
// nothing.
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
