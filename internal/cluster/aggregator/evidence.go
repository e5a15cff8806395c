package aggregator

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// evidence holds the outcomes on which a decision is based.
type evidence struct {
	failures, outcomes uint64
	silent             uint64        // the slow ones among the failures, mostly timeouts
	latency            time.Duration // mean latency of the successes
	from               time.Duration
}

// evidence returns the outcomes of the last two ticks. If the endpoint is unhealthy and no attempt
// has completed, it returns the previous evidence, on which the decision is still based, so the
// rolling window grows. Without previous evidence it uses what other aggregators have seen, or else
// the overrun in-flight attempts.
func (agg *Aggregator) evidence(t *Pool, w *completed, d *Decision, missing uint64) evidence {
	switch n := count(w.outcomes()); {
	case n == 0 && d.State != wire.Closed && agg.last.outcomes > 0:
		return agg.last.evidence
	case n == 0 && (d.State == wire.Throttled || d.Outage.Down()):
		return cmp.Or(t.inherited(), evidence{missing, missing, missing, 0, t.now - 2*Tick})
	default:
		return evidence{count(w.slow + w.fast), n, count(w.slow), seconds(w.latency.value()), t.now - 2*Tick}
	}
}

// inherited returns the evidence, if any, on which other aggregators decided before this one saw an
// attempt complete. Reporters echo the evidence that they received. The median is used, so that no
// single reporter can fabricate it.
func (t *Pool) inherited() evidence {
	var all []model.Grounds
	for r := range t.all {
		if g := r.distress.Get().grounds; g.Outcomes > 0 {
			all = append(all, g)
		}
	}
	if len(all) == 0 {
		return evidence{}
	}
	slices.SortFunc(all, func(a, b model.Grounds) int {
		return cmp.Or(cmp.Compare(a.Outcomes, b.Outcomes), cmp.Compare(a.Failures, b.Failures))
	})
	g := all[(len(all)-1)/2]
	return evidence{g.Failures, g.Outcomes, 0, g.Latency, t.now - g.Window}
}
