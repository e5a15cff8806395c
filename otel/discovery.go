package otel

import (
	"go.opentelemetry.io/otel/metric"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// discoveryGauge observes whether the lookups of each DNS name and resolver fail. A working lookup
// is observed as 0, so that its series has no gaps.
func (o *observed) discoveryGauge(m *meter) func(metric.Observer) {
	gauge := m.intGauge("murmuration.discovery.failing", "1" /* by service, endpoint */, "1 if the latest lookup of a DNS name or by Config.Discover failed or found no endpoints, and 0 otherwise.")
	return func(to metric.Observer) {
		var lookups []*upstream.Lookup
		if member, ok := coord.As[lookupLister](o.clusters.current()); ok {
			lookups = member.CoordLookups()
		}
		for g := range o.groups.open() {
			lookups = append(lookups, upstream.ServiceOf(g).Lookups()...)
		}
		failing := map[name]bool{} // several groups may look up the same name for one service
		for _, l := range lookups {
			n := name{l.Service, publicname.Label(l.Service, l.Entry)}
			if was, known := failing[n]; known || len(failing) < maxTargets {
				failing[n] = was || l.Failing.Load()
			}
		}
		for n, is := range failing {
			gauge(to, boolToInt(is), observationAttrs(n.service, n.endpoint)...)
		}
	}
}

// lookupLister is a member that knows the status of endpoint discovery in this process.
type lookupLister interface {
	coord.Member
	CoordLookups() []*upstream.Lookup
}
