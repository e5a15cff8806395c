package failover

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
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

// takeNow takes what a hedge needs, and returns the context for it. A hedge does not wait, since it would not help then. The Call is nil if
// it needs no quota.
func (g *Group) takeNow(ctx context.Context, t *target) (context.Context, limits.Ticket, error) {
	if !g.HasQuotas() {
		return ctx, nil, nil
	}
	return limits.Begin(limits.Hurry(ctx), g.quotasFor(t))
}

// below is what a call has found out about quotas below the group; see limits.FullError.
type below struct {
	of      map[*target][]*limits.Limiter
	planned balancer.Step // the present attempt, before it was moved to where there may be room
}

// mostBelow is how many endpoints a call tries in vain before it waits. There may be dozens of pods with one account.
const mostBelow = 4

// full reports whether an attempt has found no room below the group. Then it counts for nothing, and the same attempt is made anew.
func (w *way) full(t *target, err error) bool {
	f, ok := err.(*limits.FullError)
	if !ok || w.below.at(t) != nil {
		return false
	}
	if w.below == nil {
		w.below = &below{of: map[*target][]*limits.Limiter{}, planned: w.step}
	}
	w.below.of[t], w.step = f.Quotas, w.below.planned
	return true
}

// at returns the quotas that are known to be below an endpoint.
func (b *below) at(t *target) []*limits.Limiter {
	if b == nil {
		return nil
	}
	return b.of[t]
}

// needs returns the quotas that an attempt at an endpoint is known to need.
func (w *way) needs(endpoint int) []*limits.Limiter {
	t := w.targets[endpoint]
	return append(slices.Clip(w.group.quotasFor(t)), w.below.at(t)...)
}

// take waits until the next attempt may go, and returns the context for it.
func (w *way) take(ctx context.Context) (own context.Context, err error) {
	if w.below != nil {
		w.below.planned = w.step
	}
	own, w.taken, err = w.findRoom(ctx)
	if paid := w.below.at(w.targets[w.step.At]); paid != nil {
		own = context.WithValue(own, limits.PaidKey{}, paid)
	}
	return own, err
}

// findRoom takes what an attempt needs. If endpoints have accounts of their own, it may move the attempt to one that has room.
func (w *way) findRoom(ctx context.Context) (own context.Context, taken limits.Ticket, err error) {
	planned := w.needs(w.step.At)
	if w.group.config.QuotasOf == nil && w.below == nil || len(w.targets) == 1 || w.step.For == balancer.Diverted {
		return limits.Begin(ctx, planned)
	}
	at, ok := w.course.FindRoom(&w.Table, w.routes, w.step.At, func(endpoint int) (wait time.Duration, ok bool) {
		needs := planned
		if endpoint != w.step.At {
			blind := w.below != nil && w.below.at(w.targets[endpoint]) == nil
			if needs = w.needs(endpoint); slices.Equal(needs, planned) || blind && len(w.below.of) >= mostBelow {
				return math.MaxInt64, false
			}
		}
		own, taken, wait, err = limits.Try(ctx, needs)
		return wait, err == nil
	})
	if at != w.step.At {
		w.step.At, w.step.For = at, balancer.Usual
	}
	if ok {
		return own, taken, nil
	}
	return limits.Begin(ctx, w.needs(at))
}

// give ends what take began. An attempt that was refused, or that reached nobody, has used nothing.
func give(c limits.Ticket, ran bool, err error) {
	if c != nil && (!ran || err != nil && (attempts.NotSent(err) || attempts.Unreached(err))) {
		c.Cancel()
	}
	end(c)
}

func end(c limits.Ticket) {
	if c != nil {
		c.End()
	}
}

// unaffordable ends a call whose next attempt a quota has refused, with err. No other endpoint would help, since the vendor counts calls
// to all of them.
func (w *way) unaffordable(ctx context.Context, err error) error {
	w.refusal = err
	lost := w.call.Untaken()
	if w.step.For == balancer.Diverted && lost == nil && !attempts.NotSent(w.last) { // a retry has settled with the attempt before it, and this one has not
		lost = w.last
	}
	if lost == nil {
		return w.ended(ctx, false)
	}
	w.call.Failed(ctx, lost)
	w.over = true
	out := w.ended(ctx, false)
	if e, ok := out.(*retry.Error); ok {
		alsoBecause(e, err)
	}
	return out
}
