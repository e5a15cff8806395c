// Package chance distinguishes an outage from a run of random failures.
package chance

import "math"

// UnlikelyStreak returns the number of consecutive failures that has the probability falseAlarm if
// requests fail independently at the given rate. The result is clamped to [shortest, longest], and
// is not rounded. A rate above 0.99 counts as 0.99, because no streak is unlikely at a rate of 1.
func UnlikelyStreak(rate, falseAlarm, shortest, longest float64) float64 {
	return min(max(math.Log(falseAlarm)/math.Log(min(max(rate, 0), 0.99)), shortest), longest)
}
