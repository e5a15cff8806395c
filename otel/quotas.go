package otel

import (
	"context"
	"math"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/murmuration-go/murmuration/retry/quota"
)

func (o *observed) addQuota(l *quota.Limiter) { o.quotas.add(l, 0) }

// quotaState is the state of a quota, as one of its limiters reports it.
type quotaState struct {
	quota.State
	closed bool
}

// quotaStates returns the state of each quota, by its name. Limiters with the same name may use the
// same share of the quota, so only one is counted: the oldest that is open, or else the newest.
func (o *observed) quotaStates() map[string]quotaState {
	o.usageMu.Lock()
	defer o.usageMu.Unlock()
	all := map[string]quotaState{}
	for l, used := range o.quotas.all() {
		if older, known := all[l.Name()]; known && !older.closed {
			continue
		}
		s := l.Explain()
		*used = max(*used, s.Sums.Used) // a counter must not fall if a call has cost less than expected
		s.Sums.Used = *used
		all[l.Name()] = quotaState{State: s, closed: l.Closed()}
	}
	return all
}

func (o *observed) quotaGauges(m *meter) func(metric.Observer) {
	usage := m.observableCounter("murmuration.quota.usage", "{unit}" /* by quota, outcome */, "Cost of calls in units of the quota, by outcome.")
	limit := m.floatGauge("murmuration.quota.limit", "{unit}" /* by quota */, "The limit that the API provider sets for the whole account.")
	level := m.floatGauge("murmuration.quota.level", "{unit}" /* by quota */, "The share of the quota that this process may use.")
	wanted := m.floatGauge("murmuration.quota.wanted", "{unit}" /* by quota */, "The demand of this process.")
	needed := m.floatGauge("murmuration.quota.needed", "{unit}" /* by quota */, "The limit that would satisfy the demand of all replicas.")
	others := m.floatGauge("murmuration.quota.others", "{unit}" /* by quota */, "Estimated usage by clients outside the cluster.")
	return func(to metric.Observer) {
		for _, s := range o.quotaStates() {
			with := quotaKey.String(s.Name)
			for outcome, n := range map[string]float64{"used": s.Sums.Used, "refused": s.Sums.Refused, "waited": s.Sums.Waited, "denied": s.Sums.Denied} {
				usage(to, int64(math.Round(n)), with, outcomeKey.String(outcome))
			}
			if s.closed {
				continue // Only the counter remains, for the last export of a program that is ending.
			}
			wanted(to, s.Wanted, with)
			if s.Rate == 0 { // not known yet
				continue
			}
			limit(to, s.Rate, with)
			level(to, min(s.Level, s.Rate), with)
			needed(to, s.Needed(), with)
			others(to, s.Others, with)
		}
	}
}

// quotaWaited records how long a call waited for a quota.
func (t *Telemetry) quotaWaited(ctx context.Context, name string, d time.Duration) {
	t.inst.quotaWait.Record(ctx, d.Seconds(), metric.WithAttributes(quotaKey.String(name)))
}
