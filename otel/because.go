package otel

import (
	"cmp"

	"go.opentelemetry.io/otel/metric"

	"github.com/murmuration-go/murmuration/gossip/membership"
)

// itself is the value of murmuration.because if no call of a service's own failed.
const itself = "own"

// becauseGauge observes whose call failed, as the failed answers of each service say. There is nothing to observe while no
// answer says anything.
func becauseGauge(g *gauges) func(metric.Observer, []membership.Endpoint) {
	share := g.number(becauseName, "1", "The share of a service's failed answers of the last ten seconds that name this other service, whose call failed, among those that say anything about that.")
	return func(to metric.Observer, all []membership.Endpoint) {
		named := map[name]uint64{} // by service and whom it names
		answered := map[string]uint64{}
		for i := range all {
			b := &all[i].Because
			n := name{all[i].Service, cmp.Or(b.Services, itself)}
			if _, known := named[n]; b.Answered == 0 || !known && len(named) == maxTargets {
				continue
			}
			named[n] += b.Named
			answered[n.service] += b.Answered
		}
		for n, answers := range named {
			share(to, float64(answers)/float64(answered[n.service]), about(n.service, ""), metric.WithAttributes(becauseKey.String(n.endpoint)))
		}
	}
}
