package failover

import (
	"cmp"
	"slices"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// This file builds and replaces the endpoint table of a group or a route, for updates, drains and
// overrides.

// overrideWatcher is a Group as an upstream.RoutingWatcher. It keeps the method out of the public API.
type overrideWatcher Group

// Rerouted implements upstream.RoutingWatcher.
func (w *overrideWatcher) Rerouted() {
	w.dir.mu.Lock()
	defer w.dir.mu.Unlock()
	(*Group)(w).applyOverrides()
}

// applyOverrides moves traffic when an operator's routing override begins or ends. The caller holds
// dir.mu.
func (g *Group) applyOverrides() {
	r := g.table.Load()
	changed := func(t *target) bool { return g.routingOverride(t) != t.override || g.isDrained(t) != t.drained }
	if !slices.ContainsFunc(r.targets, changed) {
		return
	}
	targets := make([]*target, len(r.targets))
	for i, t := range r.targets {
		c := *t
		c.drained = g.isDrained(t)
		targets[i] = &c
	}
	g.beginDrain(r, targets)
}

// routingOverride returns how an operator's override routes first attempts for t. A Route inherits
// the override of its group.
func (g *Group) routingOverride(t *target) model.Route {
	if o := t.Advice().Routing; o != nil && model.RouteOf(o.Kind) != model.RouteUsual {
		return model.RouteOf(o.Kind)
	}
	if g.isRoute() {
		if all := g.dir.table().find(t.Name); all != nil {
			return all.override
		}
	}
	return model.RouteUsual
}

// isDrained reports whether t is drained. A Route follows its group.
func (g *Group) isDrained(t *target) bool {
	if !g.isRoute() {
		return t.drained
	}
	all := g.dir.table().find(t.Name)
	return all != nil && all.drained
}

// beginDrain moves calls from the table before to a new table for targets, gradually over
// Config.DrainOver.
func (g *Group) beginDrain(before *endpointTable, targets []*target) {
	r := g.buildTable(targets)
	if g.current().DrainOver >= 0 {
		r.beforeDrain, r.drainStart = before.freezeEjections(), clock.Now()
	}
	g.publishTable(r)
}

// hasInUse reports whether list equals the endpoints in use, including slow-start factors.
func (g *Group) hasInUse(list []*endpointInUse) bool {
	return slices.EqualFunc(list, g.inUse, func(a, b *endpointInUse) bool { return *a == *b })
}

// setInUse replaces the endpoints in use, and keeps the drains that are in progress.
func (g *Group) setInUse(list []*endpointInUse) {
	old := g.table.Load()
	old.closeExcept(list) // first, to free slots that new endpoints may need
	g.inUse = list
	r := g.rebuildTable(old, true)
	r.beforeDrain, r.drainStart = g.pruneDrainTables(old.beforeDrain, r), old.drainStart
	g.publishTable(r)
}

// pruneDrainTables returns a copy of the chain of pre-drain tables r, without the endpoints that
// are no longer in current.
func (g *Group) pruneDrainTables(r, current *endpointTable) *endpointTable {
	if r == nil {
		return nil
	}
	remaining := slices.DeleteFunc(slices.Clone(r.targets), func(t *target) bool { return !current.has(t) })
	if len(remaining) == 0 {
		return nil
	}
	p := newEndpointTable(g.current().Zone, remaining)
	p.beforeDrain, p.drainStart = g.pruneDrainTables(r.beforeDrain, current), r.drainStart
	return p
}

// rebuildTable returns the endpoint table for g.inUse. Endpoints that are in old keep their
// breakers and statistics. If keepDrains is set, they also stay drained.
func (g *Group) rebuildTable(old *endpointTable, keepDrains bool) *endpointTable {
	targets := make([]*target, len(g.inUse))
	for i, u := range g.inUse {
		t := &target{endpointInUse: u}
		was := old.find(u.Name)
		if was != nil && was.renumbered() {
			was.breaker.Close()
			was = nil
		}
		if was != nil {
			t.endpointStats = was.endpointStats
			t.inFlight = was.inFlight
			t.outcomes = was.outcomes
			t.spillover = was.spillover
			t.drained = was.drained && keepDrains
		} else {
			t.endpointStats = g.newEndpointStats(u.Name)
			t.drained = u.pod != nil && u.pod.source.drained[u.Name]
		}
		if t.outcomes == nil && (old != nil || len(targets) > 1) {
			t.outcomes = new(outlier.Stats)
			t.User.SetEjectionFunc(t.outcomes.Ejection)
			t.User.SetWeightFunc(t.outcomes.TrafficShare)
		}
		t.drained = g.isDrained(t)
		targets[i] = t
	}
	return g.buildTable(targets)
}

// newEndpointStats creates the breaker and the statistics of a new endpoint.
func (g *Group) newEndpointStats(name string) *endpointStats {
	k := &endpointStats{Record: health.Record{Service: g.shared}, group: g, nameHash: balancer.AffinityHash(name)}
	k.Group = k
	k.history.Outcomes = &k.Evidence
	c := g.current().breaker(g.service)
	c.Cluster = &k.Record // The breaker uses this record, and the group's reference to the service.
	k.breaker = breaker.New(name, c)
	return k
}

// buildTable returns the endpoint table for targets, with the operators' overrides applied. It also
// reports to the cluster which endpoints this process prefers, and their capacity.
func (g *Group) buildTable(targets []*target) *endpointTable {
	anyInUse := false
	for _, t := range targets {
		t.override = g.routingOverride(t)
		t.disabled = t.drained || t.override == model.RouteAway
		anyInUse = anyInUse || !t.disabled
	}
	for _, t := range targets {
		t.disabled = t.disabled && (anyInUse || t.drained) // ignore operators' drains that would leave no endpoint
	}
	r := newEndpointTable(g.current().Zone, targets)
	for i, t := range r.targets {
		switch {
		case !r.HasSibling(i):
			t.inFlight = nil
		case t.inFlight == nil:
			t.inFlight = upstream.NewInFlight()
		}
		switch {
		case t.Capacity == 0 || r.IsPreferred(i) || t.disabled:
			t.spillover = nil
		case t.spillover == nil:
			t.spillover = newSpilloverLimiter()
		}
		t.hasOthers = len(r.targets) > 1
		t.standby = !r.IsPreferred(i)
		t.OnlyEndpoint.Store(len(r.targets) == 1)
		t.HasStandby.Store(r.HasStandby(i))
		p := model.Place{Zone: g.current().Zone, Spillover: !r.IsPreferred(i), Capacity: t.Capacity}
		p.Standby = p.Spillover && (t.Zone == "" || t.Zone == cmp.Or(p.Zone, r.targets[r.Nearest()].Zone))
		if g.standalone == nil { // serverHash reads a file, and only other members need it
			p.Target = t.serverHash()
		}
		t.User.Locate(p)
	}
	if several := r.HasSibling(r.Nearest()); several || g.balancing.Load() != nil {
		syncutil.LoadOrInit(&g.balancing).severalPreferred.Store(several)
	}
	for _, e := range g.dir.entries {
		if e.source != nil {
			r.sources = append(r.sources, e.source)
		}
	}
	r.severalServers = haveSeveralServers(g.dir.entries, targets)
	return r
}

// publishTable makes r the current endpoint table, and updates the group's Routes. If r adds an
// endpoint, a waiting call probes it at once.
func (g *Group) publishTable(r *endpointTable) {
	old := g.table.Swap(r)
	if r.usesMoreThan(old) {
		g.queue.Load().Recovered()
	}
	if !g.isRoute() {
		g.dir.syncRoutes()
	}
}

// latestTable returns the endpoint table once any update in progress has finished.
func (g *Group) latestTable() *endpointTable {
	g.dir.mu.Lock()
	defer g.dir.mu.Unlock()
	return g.table.Load()
}
