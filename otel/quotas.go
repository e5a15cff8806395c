package otel

import (
	"context"
	"math"
	"slices"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/murmuration-go/murmuration/internal/limits"
)

func (o *observed) limited(l *limits.Limiter) { o.quotas.add(l, 0) }

// states returns the state of each quota. Limiters of the same name may share one part, so the first of them counts.
func (o *observed) states() (all []limits.State) {
	o.usage.Lock()
	defer o.usage.Unlock()
	for l, used := range o.quotas.all() {
		if slices.ContainsFunc(all, func(s limits.State) bool { return s.Name == l.Name() }) {
			continue
		}
		s := l.Explain()
		*used = max(*used, s.Sums.Used) // a counter must not fall if a call has cost less than expected
		s.Sums.Used = *used
		all = append(all, s)
	}
	return all
}

func (o *observed) quotaGauges(g *gauges) func(metric.Observer) {
	usage := g.total(quotaUsageName, "{unit}", "What calls have cost in units of the quota, by what became of them.")
	limit := g.number(quotaLimitName, "{unit}", "What the vendor allows the whole account.")
	level := g.number(quotaLevelName, "{unit}", "What this process may use.")
	wanted := g.number(quotaWantedName, "{unit}", "What this process would use.")
	needed := g.number(quotaNeededName, "{unit}", "How large the limit would have to be for all to use what they want.")
	others := g.number(quotaOthersName, "{unit}", "What others than the members of the cluster seem to use.")
	return func(to metric.Observer) {
		for _, s := range o.states() {
			with := metric.WithAttributes(quotaKey.String(s.Name))
			for _, x := range []struct {
				outcome string
				n       float64
			}{{"used", s.Sums.Used}, {"refused", s.Sums.Refused}, {"waited", s.Sums.Waited}, {"denied", s.Sums.Denied}} {
				usage(to, int64(math.Round(x.n)), with, metric.WithAttributes(outcomeKey.String(x.outcome)))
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

// waited records how long a call has waited for its turn.
func (t *Telemetry) waited(ctx context.Context, name string, d time.Duration) {
	t.inst.quotaWait.Record(ctx, d.Seconds(), metric.WithAttributes(quotaKey.String(name)))
}
