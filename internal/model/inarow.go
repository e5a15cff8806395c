package model

import "math"

// Rows tracks failures in a row at one endpoint. When part of the calls begins to fail, it soon
// shows how large that part is, however many calls succeeded before.
type Rows struct {
	Last uint32 // how long the present one is

	ok           uint32  // successes in the window when the last failure came
	failed, well float64 // outcomes before the present row; about the last 50 count
}

// Add takes in a failure. inRow is how many failures there now are in a row, and ok the number
// of successes in the window.
func (r *Rows) Add(inRow, ok uint32) {
	if inRow <= r.Last {
		fade(&r.failed, &r.well, r.Last)
		fade(&r.well, &r.failed, max(ok, r.ok+1)-r.ok)
	}
	r.Last, r.ok = inRow, ok
}

// fade adds n outcomes to one of the two sums. With each of them, earlier outcomes weigh less.
func fade(sum, other *float64, n uint32) {
	const keep = .98
	left := math.Pow(keep, float64(n))
	*sum = left**sum + (1-left)/(1-keep)
	*other *= left
}

// ByChance reports whether the present row could be this long by chance, given how often calls
// failed before it. The failure rate is the higher of the recent one and that of the window,
// which has failed failures. By chance means more often than once in ten million times. Ten
// successes are added to both rates, because little is known at first.
func (r *Rows) ByChance(failed uint32) bool {
	before := max(float64(failed)-float64(r.Last), 0) // a row may be longer than the window
	fail := max(r.failed/(r.failed+r.well+10), before/(before+float64(r.ok)+10))
	return math.Pow(fail, float64(r.Last)) > 1e-7
}
