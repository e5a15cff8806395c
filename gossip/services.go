package gossip

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// This file keeps the services that this process uses, and decides which of them are in shadow mode.

// keepIdle is how long a service or an endpoint is kept after its last user has released it. A
// group that is closed and reopened within that time keeps its budget and the cluster's advice. An
// idle entry is evicted immediately if the table is full.
const keepIdle = 10 * time.Second

func (c *cluster) HoldService(name string) (s *upstream.Service, done func()) {
	s, done, full := hold(c, &c.services, name, func() *upstream.Service { return c.newService(name) })
	if !full {
		return s, done
	}
	if c.refusedServices.Add(1) == 1 {
		c.cfg.Logger.Warn("gossip: too many services are in use, so calls to this one and to any further ones follow local rules only: "+
			"close groups and breakers that are no longer used, and give those for the same service the same name",
			"service", name, "in_use", member.MaxUsed)
	}
	return s, done
}

// hold finds or creates a service or a quota, and holds a reference to it until done is called. v
// is zero if the table is full, the name is invalid, or the Cluster is closed.
func hold[V any](c *cluster, table *upstream.InUse[V], name string, create func() V) (v V, done func(), full bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || coord.CheckName(name) != nil {
		return v, func() {}, false
	}
	u, _ := table.Take(name, create) // the driver detects any eviction itself
	if u == nil {
		return v, func() {}, true
	}
	return u.Value, u.DoneOnce(&c.mu), false
}

// held returns the services or the quotas of this process, sorted by name, including those that the
// driver has not seen yet.
func held[V any](c *cluster, table *upstream.InUse[V]) []V {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]V, 0, len(table.All()))
	for _, u := range table.All() {
		all = append(all, u.Value)
	}
	return all
}

// refuseEndpoint counts an endpoint that exceeds its service's limit, and logs the first one.
func (c *cluster) refuseEndpoint(service, endpoint string) {
	if c.refusedEndpoints.Add(1) == 1 {
		c.cfg.Logger.Warn("gossip: a service has too many endpoints in use, so calls to this endpoint and to any further ones follow local rules only: "+
			"close groups and breakers that are no longer used, or spread the endpoints over several services",
			"service", service, "endpoint", endpoint, "in_use", model.MaxEndpoints)
	}
}

// newService creates a service. The counters of its endpoints start at zero, even if the
// aggregators have received higher ones from an earlier service of the same name. That is safe
// because each endpoint created here gets a unique tag, and aggregators count each new tag from
// zero.
func (c *cluster) newService(name string) *upstream.Service {
	s := upstream.NewService(name)
	if !c.roster.Met() {
		s.ClusterSize().BeginStandalone()
	}
	c.applyShadow(s)
	s.ReportAttempts()
	s.WhenFull(func(endpoint string) { c.refuseEndpoint(s.Name(), endpoint) })
	s.BeginWith(func(ep *upstream.Endpoint) model.Advice {
		is := *ep.Advice()
		if restriction, ok := c.restrictionOn(s.Name(), ep.Name()); ok {
			is = restriction
		}
		is.Tag = (c.endpointsCreated.Add(1) - 1) << 16
		var o override.Enforcer
		a := o.Enforce(clock.Now(), is, c.overrides.inForceAt(s, ep.Name()))
		a.Tag = is.Tag
		return a
	})
	return s
}

// syncServices starts tracking new services, and drops unused services and quotas.
func (d *driver) syncServices(now time.Duration) {
	d.c.mu.Lock()
	d.c.services.Forget(now - keepIdle)
	d.c.shares.Forget(now - keepIdle)
	for _, u := range d.c.services.All() {
		// An old service of the same name is dropped first: the node must see a tick without it.
		if d.used.Get(u.Name) == nil {
			d.used.Set(&usedService{name: u.Name, svc: u.Value, notes: monitor.Service{Service: u.Value}})
		}
	}
	var gone []*usedService
	d.used.DropFunc(func(s *usedService) bool {
		if svc, ok := d.c.services.Get(s.name); ok && svc == s.svc {
			return false
		}
		gone = append(gone, s)
		return true
	})
	d.c.mu.Unlock()
	for _, s := range gone {
		for _, u := range s.endpoints.All() {
			d.watcher.removeEndpoint(u)
		}
		leaveBudget(now, s)
		s.svc.Release()
	}
}

// endpointsOf returns the endpoints of a service, after adding new ones and dropping unused ones.
func (d *driver) endpointsOf(now time.Duration, s *usedService) []*usedEndpoint {
	s.svc.FillSlots(now)
	s.svc.Forget(now - keepIdle)
	present := s.svc.Endpoints()
	all := make([]*usedEndpoint, 0, len(present))
	for _, ep := range present {
		u := s.endpoints.Get(ep.Name())
		if u == nil {
			u = &usedEndpoint{service: s.name, ep: ep, notes: endpointNotes{Endpoint: monitor.Endpoint{Endpoint: ep, Service: &s.notes}}}
			s.endpoints.Set(u)
			d.advise(now, u, d.node.Advised(now, s.name, ep.Name()))
		}
		if u.ep == ep { // an old endpoint of that name is dropped first, as in syncServices
			all = append(all, u)
		}
	}
	if len(all) < s.endpoints.Len() {
		for _, u := range slices.Clone(s.endpoints.All()) {
			if !slices.Contains(all, u) {
				d.watcher.removeEndpoint(u)
				s.endpoints.Drop(u.Name())
			}
		}
	}
	return all
}

// suspendVariable is the environment variable that makes a member start suspended; see Suspend.
const suspendVariable = "MURMURATION_SUSPEND"

func (c *cluster) Suspend() {
	if c.suspend(true) {
		c.cfg.Logger.Warn("gossip: the program has called Suspend, so this process follows local rules only, at least until it calls Resume")
	}
}

func (c *cluster) Resume() {
	if c.suspend(false) {
		c.cfg.Logger.Warn("gossip: the program has called Resume, so this process follows the cluster again, except where Config.Shadow, the Shadow of a service or an override prevents it")
	}
}

// suspend sets the suspended state of all services, and reports whether it has changed.
func (c *cluster) suspend(on bool) (changed bool) {
	changed = c.suspended.Swap(on) != on
	for {
		is := c.suspended.Load()
		for _, s := range held(c, &c.services) {
			s.Shadow(upstream.ShadowBySwitch, is)
		}
		if c.suspended.Load() == is { // otherwise a concurrent call has changed it
			return changed
		}
	}
}

// suspendedByEnvironment reports whether suspendVariable is set. Unknown values count as set,
// because an emergency switch should not fail on a typo.
func suspendedByEnvironment() bool {
	switch strings.ToLower(getenv(suspendVariable)) {
	case "", "0", "false", "no", "off":
		return false
	}
	return true
}

// applyShadow puts a new service into shadow mode if need be. The caller holds the lock.
func (c *cluster) applyShadow(s *upstream.Service) {
	s.Shadow(upstream.ShadowBySwitch, c.suspended.Load())
	s.Shadow(upstream.ShadowByCluster, c.cfg.Shadow)
	s.Shadow(upstream.ShadowByOverride, c.overrides.localRulesFor(s))
}

// applyShadowOverrides turns shadow mode on or off according to the LocalRules overrides.
func (c *cluster) applyShadowOverrides() {
	for _, s := range held(c, &c.services) {
		s.Shadow(upstream.ShadowByOverride, c.overrides.localRulesFor(s))
	}
}

// shadowReason describes why all services of this process are in shadow mode, or returns "" if they
// are not.
func (c *cluster) shadowReason() string {
	switch o := model.LocalRulesFor(c.overrides.active(), model.AllServices); {
	case c.suspended.Load():
		return "this process follows local rules only, because the coordination was suspended by Suspend or " + suspendVariable + "; to end that, call Resume, or restart without the variable"
	case c.cfg.Shadow:
		return "this process follows local rules only, because of Config.Shadow"
	case o != nil:
		return "this process follows local rules only, because of an override (" + o.String() + ")"
	}
	return ""
}
