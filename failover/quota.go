package failover

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/limits"
	"github.com/murmuration-go/murmuration/internal/route"
	"github.com/murmuration-go/murmuration/retry"
)

// An attempt takes from the group's quotas before a breaker sees it. So the time in which it waits for its turn is neither latency nor
// time in which it is under way, and a refusal counts against no endpoint.

// Quotas returns the quotas that each attempt needs. Do not change them.
func (g *Group) Quotas() []*limits.Limiter { return g.config.Quotas }

// HasQuotas reports whether attempts need any quotas.
func (g *Group) HasQuotas() bool { return len(g.config.Quotas) > 0 || g.config.QuotasOf != nil }

// quotasFor returns the quotas that an attempt at an endpoint needs.
func (g *Group) quotasFor(t *target) []*limits.Limiter {
	if g.config.QuotasOf == nil {
		return g.config.Quotas
	}
	return slices.Concat(g.config.Quotas, g.config.QuotasOf(t.Endpoint))
}

// allQuotas returns those for all endpoints, each once.
func (g *Group) allQuotas() []*limits.Limiter {
	all := slices.Clone(g.config.Quotas)
	if g.config.QuotasOf != nil {
		for _, t := range g.routes.Load().targets {
			for _, q := range g.config.QuotasOf(t.Endpoint) {
				if q != nil && !slices.Contains(all, q) {
					all = append(all, q)
				}
			}
		}
	}
	return all
}

// take waits until an attempt may go, and returns the context for it. The Call is nil if it needs no quota.
func (g *Group) take(ctx context.Context, t *target) (context.Context, limits.Call, error) {
	if !g.HasQuotas() {
		return ctx, nil, nil
	}
	return limits.Begin(ctx, g.quotasFor(t))
}

// takeNow is take for a hedge, which would not help if it had to wait.
func (g *Group) takeNow(ctx context.Context, t *target) (context.Context, limits.Call, error) {
	if !g.HasQuotas() {
		return ctx, nil, nil
	}
	return g.take(limits.Hurry(ctx), t)
}

// take takes what the next attempt needs. If endpoints have accounts of their own, it may move the attempt to one that has room.
func (w *way) take(ctx context.Context, g *Group, step *route.Step) (context.Context, limits.Call, error) {
	if g.config.QuotasOf == nil || len(w.targets) == 1 || step.For == route.Diverted {
		return g.take(ctx, w.targets[step.At])
	}
	var own context.Context
	var taken limits.Call
	at, ok := w.course.FindRoom(&w.Table, w.routes, step.At, func(endpoint int) (time.Duration, bool) {
		var err error
		own, taken, err = limits.Try(ctx, g.quotasFor(w.targets[endpoint]))
		if e := (*limits.Error)(nil); errors.As(err, &e) && e.Temporary() {
			return e.Wait, false
		}
		return math.MaxInt64, err == nil
	})
	if at != step.At {
		step.At, step.For = at, route.Usual
	}
	if ok {
		return own, taken, nil
	}
	return g.take(ctx, w.targets[at])
}

// give ends what take began. An attempt that was refused, or that reached nobody, has used nothing.
func give(c limits.Call, ran bool, err error) {
	if c != nil && (!ran || err != nil && (attempts.NotSent(err) || attempts.Unreached(err))) {
		c.Cancel()
	}
	end(c)
}

func end(c limits.Call) {
	if c != nil {
		c.End()
	}
}

// unaffordable ends a call whose next attempt a quota has refused, with err. No other endpoint would help, since the vendor counts calls
// to all of them.
func (w *way) unaffordable(ctx context.Context, g *Group, err error, diverted bool) error {
	w.refusal = err
	lost := w.call.Untaken()
	if diverted && lost == nil && !attempts.NotSent(w.last) { // a retry has settled with the attempt before it, and this one has not
		lost = w.last
	}
	if lost == nil {
		return w.ended(ctx, g, false)
	}
	w.call.Failed(ctx, lost)
	w.over = true
	out := w.ended(ctx, g, false)
	if e, ok := out.(*retry.Error); ok {
		alsoBecause(e, err)
	}
	return out
}
