package aggregator

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// OutlierStats summarizes the endpoint's last tick for package outlier, which compares it with its
// siblings. The failures and in-flight attempts of the reporter with the most are capped at those
// of the reporter with the second most. An observation of a single member therefore counts only if
// that member is the only reporter.
type OutlierStats struct {
	OK, Failed float64
	Slow       float64 // the slow ones among Failed
	Long       float64 // successes that were slower than is normal for a healthy endpoint
	InFlight   float64 // in-flight attempts

	NearTimeout bool // the mean latency exceeds half the caller timeout
}

// failureMemory is how long a member counts as having seen failures.
const failureMemory = 10 * time.Second

// outlierStats computes the OutlierStats of the current tick. Call it before the reporters' counts
// are clamped.
func (agg *Aggregator) outlierStats(t *Pool) (c OutlierStats) {
	defer func() { c.Slow = min(c.Slow, c.Failed) }()
	c.NearTimeout = agg.controller.latency > agg.timeout/2
	var failed, waiting quorum.Largest[float64]
	for r := range t.all {
		if !r.present(t.now) {
			continue
		}
		c.OK += r.ok
		c.Long += min(r.slowOK, r.ok)
		if n := r.slow + r.fast; n > 0 {
			if agg.failureWitnesses == nil {
				agg.failureWitnesses = new(quorum.Witnesses)
			}
			agg.failureWitnesses.Record(t.now, r.Name())
			c.Failed += n
			c.Slow += r.slow
			failed.Add(n)
		}
		n := float64(r.inFlight)
		c.InFlight += n
		waiting.Add(n)
	}
	if agg.last.reporters < 2 {
		return c
	}
	c.InFlight -= waiting.First - waiting.Second
	if agg.failureWitnesses == nil || agg.failureWitnesses.Since(t.now-failureMemory) < 2 {
		c.Failed = 0
	} else if most := max(failed.Second, 1); failed.First > most {
		c.Failed -= failed.First - most
	}
	return c
}
