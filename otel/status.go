package otel

import (
	"slices"

	"go.opentelemetry.io/otel/metric"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// impacts are the values of murmuration.impact, from the least to the most severe.
var impacts = []inspect.Impact{inspect.ImpactIdle, inspect.ImpactSucceeding, inspect.ImpactDelayed, inspect.ImpactFailing}

// unhealthySeries identifies a time series of murmuration.endpoint.unhealthy.
type unhealthySeries struct {
	name
	cause     inspect.Cause
	decidedBy inspect.Source
}

// statusGauges observes the status of services. metricName returns the name to record for an
// endpoint.
func statusGauges(m *meter, metricName func(service, endpoint string) string) func(metric.Observer, []failover.Status) {
	impact := m.intGauge("murmuration.service.impact", "1" /* by service, impact */, "1 for what the callers of the service experience (idle, succeeding, delayed or failing), and 0 for the other values.")
	unhealthy := m.intGauge("murmuration.endpoint.unhealthy", "{endpoint}" /* by service, endpoint, cause, decided_by */, "Unhealthy endpoints, by what is wrong and by who restricts them. Healthy and recovering endpoints have no series.")
	serving := m.intGauge("murmuration.endpoint.serving", "{endpoint}" /* by service, endpoint */, "Healthy or recovering endpoints at which an attempt has succeeded within the last ten seconds.")
	return func(to metric.Observer, all []failover.Status) {
		worst := map[string]int{} // index into impacts, by service, which may have several groups
		faults, healthy := map[unhealthySeries]int64{}, map[name]int64{}
		for i := range all {
			s := &all[i]
			if was, known := worst[s.Service]; known || len(worst) < maxTargets {
				worst[s.Service] = max(was, slices.Index(impacts, s.Impact))
			}
			for _, e := range s.Endpoints {
				n := name{s.Service, metricName(s.Service, e.Name)}
				if _, known := healthy[n]; !known && len(healthy) >= maxTargets {
					continue
				}
				healthy[n] += boolToInt(!model.IsFault(e.Cause) && e.Serving)
				if model.IsFault(e.Cause) {
					faults[unhealthySeries{n, e.Cause, e.Source}]++
				}
			}
		}
		for service, is := range worst {
			for i, each := range impacts {
				impact(to, boolToInt(i == is), observationAttrs(service, "", impactKey.String(string(each)))...)
			}
		}
		for n, count := range healthy {
			serving(to, count, observationAttrs(n.service, n.endpoint)...)
		}
		for f, count := range faults {
			unhealthy(to, count, observationAttrs(f.service, f.endpoint, causeKey.String(string(f.cause)), decidedByKey.String(f.decidedBy.String()))...)
		}
	}
}
