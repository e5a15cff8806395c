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

// acquireQuotasNow takes what a hedge needs, and returns the context for it. A hedge does not wait, since it would not help then. The Call is nil if
// it needs no quota.
func (g *Group) acquireQuotasNow(ctx context.Context, t *target) (context.Context, limits.Ticket, error) {
	if !g.HasQuotas() {
		return ctx, nil, nil
	}
	return limits.Begin(limits.Hurry(ctx), g.quotasFor(t))
}

// innerQuotas is what a call has found out about quotas below the group; see limits.FullError.
type innerQuotas struct {
	of      map[*target][]*limits.Limiter
	planned balancer.Step // the present attempt, before it was moved to where there may be room
}

// maxInnerQuotaEndpoints is how many endpoints a call tries in vain before it waits. There may be dozens of pods with one account.
const maxInnerQuotaEndpoints = 4

// noteInnerQuotaFull reports whether an attempt has found no room below the group. Then it counts for nothing, and the same attempt is made anew.
func (l *retryLoop) noteInnerQuotaFull(t *target, err error) bool {
	f, ok := err.(*limits.FullError)
	if !ok || l.innerQuotas.at(t) != nil {
		return false
	}
	if l.innerQuotas == nil {
		l.innerQuotas = &innerQuotas{of: map[*target][]*limits.Limiter{}, planned: l.step}
	}
	l.innerQuotas.of[t], l.step = f.Quotas, l.innerQuotas.planned
	return true
}

// at returns the quotas that are known to be below an endpoint.
func (b *innerQuotas) at(t *target) []*limits.Limiter {
	if b == nil {
		return nil
	}
	return b.of[t]
}

// quotasAt returns the quotas that an attempt at an endpoint is known to need.
func (l *retryLoop) quotasAt(endpoint int) []*limits.Limiter {
	t := l.targets[endpoint]
	return append(slices.Clip(l.group.quotasFor(t)), l.innerQuotas.at(t)...)
}

// acquireQuotas waits until the next attempt may go, and returns the context for it.
func (l *retryLoop) acquireQuotas(ctx context.Context) (own context.Context, err error) {
	if l.innerQuotas != nil {
		l.innerQuotas.planned = l.step
	}
	own, l.ticket, err = l.acquireAtAnyEndpoint(ctx)
	if paid := l.innerQuotas.at(l.targets[l.step.At]); paid != nil {
		own = context.WithValue(own, limits.PaidKey{}, paid)
	}
	return own, err
}

// acquireAtAnyEndpoint takes what an attempt needs. If endpoints have accounts of their own, it may move the attempt to one that has room.
func (l *retryLoop) acquireAtAnyEndpoint(ctx context.Context) (own context.Context, taken limits.Ticket, err error) {
	planned := l.quotasAt(l.step.At)
	if l.group.config.QuotasOf == nil && l.innerQuotas == nil || len(l.targets) == 1 || l.step.For == balancer.Diverted {
		return limits.Begin(ctx, planned)
	}
	at, ok := l.course.FindRoom(&l.Table, l.endpointTable, l.step.At, func(endpoint int) (wait time.Duration, ok bool) {
		needs := planned
		if endpoint != l.step.At {
			blind := l.innerQuotas != nil && l.innerQuotas.at(l.targets[endpoint]) == nil
			if needs = l.quotasAt(endpoint); slices.Equal(needs, planned) || blind && len(l.innerQuotas.of) >= maxInnerQuotaEndpoints {
				return math.MaxInt64, false
			}
		}
		own, taken, wait, err = limits.Try(ctx, needs)
		return wait, err == nil
	})
	if at != l.step.At {
		l.step.At, l.step.For = at, balancer.Usual
	}
	if ok {
		return own, taken, nil
	}
	return limits.Begin(ctx, l.quotasAt(at))
}

// settleTicket ends what take began. An attempt that was refused, or that reached nobody, has used nothing.
func settleTicket(c limits.Ticket, ran bool, err error) {
	if c != nil && (!ran || err != nil && (attempts.NotSent(err) || attempts.Unreached(err))) {
		c.Cancel()
	}
	endTicket(c)
}

func endTicket(c limits.Ticket) {
	if c != nil {
		c.End()
	}
}

// failForQuota ends a call whose next attempt a quota has refused, with err. No other endpoint would help, since the vendor counts calls
// to all of them.
func (l *retryLoop) failForQuota(ctx context.Context, err error) error {
	l.refusal = err
	lost := l.call.Untaken()
	if l.step.For == balancer.Diverted && lost == nil && !attempts.NotSent(l.lastErr) { // a retry has settled with the attempt before it, and this one has not
		lost = l.lastErr
	}
	if lost == nil {
		return l.finalError(ctx, false)
	}
	l.call.Failed(ctx, lost)
	l.callEnded = true
	out := l.finalError(ctx, false)
	if e, ok := out.(*retry.Error); ok {
		addStopReason(e, err)
	}
	return out
}
