// Package quantile estimates quantiles of a stream of durations in constant memory.
package quantile

import (
	"sync/atomic"
	"time"
)

// quantile estimates a quantile of the durations added to it. Each one moves the estimate a
// step towards itself (Ma, Muthukrishnan and Sandler, "Frugal streaming for estimating
// quantiles", 2013). The steps are multiplicative here, because latencies spread over
// orders of magnitude. The sizes of steps up and down are in the ratio q to 1-q, so that
// they cancel out where a share q of the durations lies below the estimate. The zero
// quantile is ready to use, and safe for concurrent use.
type quantile struct {
	estimate atomic.Int64  // nanoseconds; 0 if there is none yet
	samples  atomic.Uint32 // after the first, which sets the estimate
}

// stepSize holds the divisors of the estimate that give the size of a step up and down.
type stepSize struct{ up, down int64 }

// Warmup is how many samples it takes until an estimate is Warm. Steps are small from then on.
const Warmup = 65

// Warm reports whether there have been enough samples to rely on the estimate. From then on
// it is enough to add a sample now and then.
func (q *quantile) Warm() bool { return q.samples.Load() >= Warmup-1 }

// add moves the estimate towards d. If several goroutines add samples at the same time,
// some may be lost.
func (q *quantile) add(d time.Duration, early, late stepSize) {
	d = max(d, 1)
	have := q.estimate.Load()
	if have == 0 {
		q.estimate.CompareAndSwap(0, int64(d))
		return
	}
	step := late
	if !q.Warm() {
		q.samples.Add(1)
		step = early
	}
	next := have
	switch {
	case int64(d) > have:
		next = min(have+have/step.up+1, int64(d))
	case int64(d) < have:
		next = max(have-have/step.down-1, int64(d))
	}
	q.estimate.CompareAndSwap(have, next)
}

// LowerTo lowers an estimate to d if it is higher. It is for a caller that knows a bound, to which
// small steps would take too long. A method would become a part of the public type retry.Tail.
func LowerTo(estimate interface{ lowerTo(time.Duration) }, d time.Duration) { estimate.lowerTo(d) }

func (q *quantile) lowerTo(d time.Duration) {
	if have := q.estimate.Load(); have > int64(d) {
		q.estimate.CompareAndSwap(have, int64(max(d, 1)))
	}
}

// Value returns the estimate, or 0 before the first sample.
func (q *quantile) Value() time.Duration { return time.Duration(q.estimate.Load()) }

// Median estimates the median.
type Median struct{ quantile }

// Add moves the estimate towards d.
func (m *Median) Add(d time.Duration) { m.add(d, stepSize{8, 8}, stepSize{64, 64}) }

// P95 estimates the 95th percentile. If a duration is known only to be at least d, and d is
// not below the estimate, it may be added as d.
type P95 struct{ quantile }

// Add moves the estimate towards d.
func (p *P95) Add(d time.Duration) { p.add(d, stepSize{4, 4 * 19}, stepSize{32, 32 * 19}) }

// AddEarly is Add with the large steps of the warm-up.
func (p *P95) AddEarly(d time.Duration) { p.add(d, stepSize{4, 4 * 19}, stepSize{4, 4 * 19}) }
