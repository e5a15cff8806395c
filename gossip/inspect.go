package gossip

import (
	"cmp"
	"context"
	"slices"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// This file has the read-only views of a member's services and endpoints. A cluster knows endpoints
// by their public names (see package publicname), but the program reads the names that it has
// configured, and operators read no secret.

func (c *cluster) Name() string {
	return c.cfg.Cluster
}

func (c *cluster) Decisions(n int) []diagnostics.Decision {
	var all []diagnostics.Decision
	for _, s := range c.openServices() {
		for _, d := range s.Log().Decisions() {
			all = append(all, diagnostics.Decision{Service: s.Name(), Decision: d})
		}
	}
	slices.Reverse(all) // so that of two decisions at the same instant the later one comes first
	slices.SortStableFunc(all, func(a, b diagnostics.Decision) int { return b.At.Compare(a.At) })
	return slices.Clip(all[:max(min(n, len(all)), 0)])
}

func (c *cluster) Budgets() []diagnostics.Budget {
	var all []diagnostics.Budget
	for _, s := range c.openServices() {
		if b, ok := s.Budget(); ok {
			all = append(all, diagnostics.Budget{Service: s.Name(), BudgetStats: b, Burns: s.Burns()})
		}
	}
	return all
}

func (c *cluster) Queues() []diagnostics.Queue {
	var all []diagnostics.Queue
	for _, s := range c.openServices() {
		if q := s.QueueStatus(); q.Waiting > 0 {
			all = append(all, diagnostics.Queue{
				Service: s.Name(), Waiting: q.Waiting, Reason: q.Reason().String(), LongestWait: q.Longest,
			})
		}
	}
	return all
}

func (c *cluster) CoordLookups() []*upstream.Lookup {
	var all []*upstream.Lookup
	for _, s := range c.openServices() {
		all = append(all, s.Lookups()...)
	}
	return all
}

func (c *cluster) CoordLogger() monitor.Logger { return c.cfg.Logger }

// openServices returns the services of this process, sorted by name, or nil if the cluster is
// closed.
func (c *cluster) openServices() []*upstream.Service {
	if c.Closed() {
		return nil
	}
	return held(c, &c.services)
}

func (c *cluster) Services() []inspect.Service {
	var all []inspect.Service
	now := clock.Now()
	for _, s := range c.openServices() {
		all = append(all, s.Status(now))
	}
	return all
}

func (c *cluster) Endpoints() []diagnostics.Endpoint {
	var all []diagnostics.Endpoint
	now := clock.Now()
	for _, s := range c.openServices() {
		for _, ep := range s.Endpoints() {
			all = append(all, diagnostics.DescribeEndpoint(now, s.Name(), ep))
		}
	}
	sortEndpoints(all)
	return all
}

func sortEndpoints(all []diagnostics.Endpoint) {
	slices.SortFunc(all, func(a, b diagnostics.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Name, b.Name))
	})
}

// givenNames returns the translation of public names to those of the program.
func (c *cluster) givenNames() model.Renamer {
	type key struct{ service, endpoint string }
	given := map[key]string{}
	for _, s := range c.openServices() {
		for _, e := range s.Endpoints() {
			if name := e.GivenName(); name != e.Name() {
				given[key{s.Name(), e.Name()}] = name
			}
		}
	}
	return func(service, endpoint string) string { return cmp.Or(given[key{service, endpoint}], endpoint) }
}

func (c *cluster) programServices() (all []inspect.Service) {
	rename := c.givenNames()
	for _, s := range c.openServices() {
		status := s.Describe(clock.Now())
		rename.Status(&status)
		all = append(all, status)
	}
	return all
}

func (c *cluster) programEndpoints() (all []inspect.Endpoint) {
	for _, s := range c.openServices() {
		for _, ep := range s.Endpoints() {
			e := ep.Describe(clock.Now())
			e.Service = s.Name()
			e.Name = ep.GivenName()
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b inspect.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// maskedView masks the names that the cluster holds as it has received them: those in signed
// overrides, and the entries of active/passive groups.
type maskedView struct{ *cluster }

var _ diagnostics.View = maskedView{}

var toPublic = model.Renamer(publicname.Of)

func (v maskedView) Active() []model.Active {
	return edited(v.cluster.Active(), func(a *model.Active) { *a = toPublic.Active(*a) })
}

func (v maskedView) Endpoints() []diagnostics.Endpoint {
	return edited(v.cluster.Endpoints(), func(e *diagnostics.Endpoint) {
		e.Override = toPublic.Override(e.Override)
		e.Routing = toPublic.Override(e.Routing)
	})
}

func (v maskedView) Decisions(n int) []diagnostics.Decision {
	return edited(v.cluster.Decisions(n), func(d *diagnostics.Decision) { d.Decision = toPublic.Decision(d.Service, d.Decision) })
}

func (v maskedView) Overrides() []Override {
	return edited(v.cluster.Overrides(), func(o *Override) { *o = *toPublic.Override(o) })
}

func (v maskedView) PlaceOverride(signed []byte) (Override, error) {
	o, err := v.cluster.PlaceOverride(signed)
	return *toPublic.Override(&o), err
}

func (v maskedView) Probe(ctx context.Context) diagnostics.Probed {
	if v.Closed() {
		return diagnostics.Probed{}
	}
	return v.cluster.Probe(ctx)
}

// edited returns a copy of a list in which edit has changed each element.
func edited[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}
