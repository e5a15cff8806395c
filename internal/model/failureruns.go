package model

import "math"

// FailureRuns tracks consecutive failures at one endpoint, and tests whether a run of them can be
// explained by the error rate. When a fraction of the calls begins to fail, its estimate of that
// rate adapts quickly, however many calls succeeded before. The next run of failures fades the
// counts by the successes since the last one, and a breaker resets them with each change of its state.
type FailureRuns struct {
	Last uint32 // length of the current run

	ok                uint32  // successes in the rolling window at the last failure
	failed, succeeded float64 // decaying counts of about 50 outcomes before the current run
}

// Add records a failure. inRow is the number of consecutive failures including this one, and ok is
// the number of successes in the rolling window.
func (r *FailureRuns) Add(inRow, ok uint32) {
	if inRow <= r.Last {
		fade(&r.failed, &r.succeeded, r.Last)
		fade(&r.succeeded, &r.failed, max(ok, r.ok+1)-r.ok)
	}
	r.Last, r.ok = inRow, ok
}

// fade adds n outcomes to sum. Each of them decays both sums exponentially.
func fade(sum, other *float64, n uint32) {
	const keep = .98
	left := math.Pow(keep, float64(n))
	*sum = left**sum + (1-left)/(1-keep)
	*other *= left
}

// ByChance reports whether a run of the current length has a probability above one in ten million,
// given the error rate before it. That rate is the higher of the recent rate and the rate in the
// rolling window, which contains failed failures. Both rates assume ten extra successes, because
// there are few samples at first.
func (r *FailureRuns) ByChance(failed uint32) bool {
	before := max(float64(failed)-float64(r.Last), 0) // a run may outlast the rolling window
	fail := max(r.failed/(r.failed+r.succeeded+10), before/(before+float64(r.ok)+10))
	return math.Pow(fail, float64(r.Last)) > 1e-7
}
