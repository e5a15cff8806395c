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
	return value(ctx, g, func(ctx context.Context, e *Endpoint) (T, error) { return fn(ctx, *e) }, nil)
}

// pair is the result of a first attempt and its hedge, if there was one.
type pair[T any] struct {
	call  retry.Call // its state after both attempts
	hedge bool       // whether there was a hedge
	other int        // the endpoint that the hedge went to
	at    int        // the endpoint of the attempt whose result counts
	v     T
	ran   bool
	err   error
}

// hedged is attempt for a first attempt that gets a hedge if it takes long. The hedge goes where
// a retry would go.
func hedged[T any](ctx context.Context, terms *attempts.Terms, g *Group, r *routes, at int, c retry.Call, fn func(context.Context, *Endpoint) (T, error)) pair[T] {
	p := pair[T]{at: at}
	other, ran, limit := -1, false, g.current().Retry.AttemptTimeout
	to := func() (route retry.Route) {
		other, route = r.hedge(at)
		return route
	}
	//nolint:staticcheck // it is deprecated for programs, since a group does this for them
	v, hedge, err := retry.Hedged(ctx, &c, &r.targets[at].tail, to, func(ctx context.Context, c *retry.Call) (v T, err error) {
		t, terms, taken := r.targets[at], terms, limits.Ticket(nil)
		if c.Number() > 1 { // the hedge, whose context says so
			t, terms = r.targets[other], attempts.Of(ctx)
			if ctx, taken, err = g.takeNow(ctx, t); err != nil {
				return v, err
			}
			defer end(taken) // in case fn panics
		}
		v, sent, err := attempt(ctx, terms, t, c, manner{limit: limit}, fn)
		if give(taken, sent, err); c.Number() == 1 {
			ran = sent
		}
		return v, err
	})
	p.call, p.v, p.ran, p.err = c, v, ran, err
	p.hedge, p.other = c.Number() > 1, other
	if hedge {
		p.at, p.ran = other, true
	}
	return p
}

// hedge returns the endpoint for the hedge of a first attempt at endpoint at. The route has
// ModeNone if there must be no hedge. That is so unless both endpoints are healthy: an endpoint
// that is dimmed or half-open is being probed, and hedging may cancel the probe, which then tells
// nothing.
func (r *routes) hedge(at int) (int, retry.Route) {
	other, ok := r.Hedge(r, at)
	to := r.retryAt(other)
	if !ok || !r.targets[at].steady() || !r.targets[other].steady() {
		to.Mode = retry.ModeNone
	}
	return other, to
}

// steady reports whether the endpoint's breaker is closed and nothing restricts its retries.
func (t *target) steady() bool {
	s := t.breaker.Status()
	return s.State == breaker.Closed && s.Retries == retry.ModeAll && !t.unknown()
}
