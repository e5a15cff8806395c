package gossip

import (
	"slices"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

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
