package gossip

import (
	"cmp"
	"slices"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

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
