package failover

import (
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
)

// This file chooses the table and the first endpoint of a call, and lets a call probe an endpoint
// out of turn.

// pickHinted is pickFirst for a call with a hint, which may be nil.
func (g *Group) pickHinted(h *attempts.Hint, affinity uint64) (*endpointTable, balancer.Step) {
	r, usual := g.pickFirst(affinity)
	if h == nil || h.Group != g {
		return r, usual
	}
	if h.Continuation != nil && len(h.Continuation.Excluded) > 0 {
		r = g.tableWithout(r, h.Continuation.Excluded)
		usual = r.firstFor(affinity)
	}
	return r, r.followHint(h, usual)
}

// pickFirst returns the endpoint table for a new call, and the balancer's choice for its first
// attempt. affinity is the hash of the call's key, or 0.
func (g *Group) pickFirst(affinity uint64) (*endpointTable, balancer.Step) {
	g.expireEjections()
	r := g.table.Load()
	if r.beforeDrain != nil {
		r = g.tableDuringDrain(r)
	}
	return r, r.firstFor(affinity)
}

// tableDuringDrain returns the table that one call uses while an endpoint is being drained: either
// r or, with falling probability, the table from before the drain. If several drains overlap, one
// random number decides for all of them, so that each endpoint loses its calls as fast as if it
// were the only one being drained.
func (g *Group) tableDuringDrain(r *endpointTable) *endpointTable {
	over := g.current().drainOver()
	now := clock.Now()
	if now-r.drainStart >= over {
		done := *r
		done.beforeDrain = nil
		g.table.CompareAndSwap(r, &done)
		return r
	}
	for threshold := random.Float64() * float64(over); r.beforeDrain != nil && threshold >= float64(now-r.drainStart); {
		r = r.beforeDrain
	}
	return r
}

// followHint returns the step for the first attempt of a call with a hint. usual is the balancer's choice.
func (r *endpointTable) followHint(h *attempts.Hint, usual balancer.Step) balancer.Step {
	suits := func(t *target) bool {
		if h.Avoid {
			return t.Name != h.Endpoint && !t.disabled && t.routing().CanServe(t, clock.Now())
		}
		return t.Name == h.Endpoint && !t.disabled
	}
	if suits(r.targets[usual.At]) {
		return usual
	}
	if at := slices.IndexFunc(r.targets, suits); at >= 0 {
		return balancer.Step{Do: balancer.Send, At: at}
	}
	return usual
}

// tableWithout returns the table for a call that cannot use some endpoints, or r if no others are
// in use.
func (g *Group) tableWithout(r *endpointTable, excluded []string) *endpointTable {
	var rest []*target
	for _, t := range r.targets {
		if !t.disabled && !slices.Contains(excluded, t.Name) {
			rest = append(rest, t)
		}
	}
	if len(rest) == 0 {
		return r
	}
	if len(rest) == 1 {
		only := *rest[0]
		only.hasOthers = false
		rest[0] = &only
		only.probesEarly() // Its breaker would stay open for as long as other calls have an alternative.
	}
	return newEndpointTable(g.current().Zone, rest)
}

// probeOrSkip returns the first step of a call for which the balancer has skipped an ejected endpoint. Outlier
// detection sends that few probes, because one can cost its call. Calls that would go on elsewhere are further
// probes at a steady pace, so that a recovery is noticed soon.
func (g *Group) probeOrSkip(ctx context.Context, terms *attempts.Terms, table *endpointTable, first balancer.Step) balancer.Step {
	at := int(first.Ejected) - 1
	t := table.targets[at]
	if t.takesFreeProbe(terms, table.EjectedFor(at)) {
		if t.MinOpen() == 0 { // An OpenTimeout that the program has set still applies.
			t.Hasten(true)
		}
		return balancer.Step{Do: balancer.Send, At: at, For: balancer.EjectionProbe}
	}
	if g.current().Retry.Hooks.Decided != nil {
		t.reportEjection(ctx)
	}
	return first
}

// takesFreeProbe reports whether a call is to be such a probe of the ejected endpoint t.
func (t *target) takesFreeProbe(terms *attempts.Terms, ejectedFor time.Duration) bool {
	now := clock.Now()
	if !t.freeProbes.Due(now, ejectedFor, t.Advice().FleetSize) {
		return false
	}
	if terms.LongLived() || t.downstreamEndsCalls.Load() || t.Evidence.FailureEndsCall(now, t.kindOf(terms)) {
		return false
	}
	return t.freeProbes.Take(now)
}

// probesEarly reports whether a call that every breaker has refused may probe t, the endpoint whose
// breaker has been open longest.
//
// A breaker can stay open for a long time while other endpoints take its calls. In a rolling
// restart that can leave no endpoint: the first server is back, but its breaker is still open when
// the second one goes down.
//
// Each endpoint gets at most two early probes a second, fewer if they time out, and all endpoints
// together at most four.
func (t *target) probesEarly() bool {
	return (t.FailsFast() || t.group.earlyProbes.Due(clock.Now())) && t.Hasten(false)
}
