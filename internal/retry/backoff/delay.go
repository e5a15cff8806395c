package backoff

import (
	"math"
	"time"
)

// Delay holds everything that determines the delay before one retry: the backoff, the delay that
// the endpoint has requested, the cluster-wide pause, and the caller's deadline. It is pure;
// callers pass in the random numbers.
type Delay struct {
	Backoff Backoff
	Retry   int           // number of the retry, starting at 1
	Latency time.Duration // median latency of the endpoint, or 0 if unknown

	// RetryAfter is the minimum delay that the endpoint has requested for this call. If it exceeds
	// Backoff.MaxRetryAfter, there is no retry. Up to a quarter is added as jitter, so that calls
	// that got the same value do not return at the same instant.
	RetryAfter time.Duration

	// SharedPause is how much longer all members pause their retries to the endpoint. The retries
	// that accumulate meanwhile are spread over the time after the pause; see jitterAfterPause.
	SharedPause time.Duration

	// Remaining is the time until the deadline, less the expected latency, or NoDeadline. The delay
	// must be shorter than that.
	Remaining time.Duration

	// Reserve is the part of Remaining that jitter on RetryAfter leaves for the attempt.
	Reserve time.Duration
}

// NoDeadline is the Remaining time of a call that has no deadline.
const NoDeadline = time.Duration(math.MaxInt64)

// Draw returns a random delay. u and v must be uniform in [0, 1). If the delay does not fit before
// the deadline, or if the endpoint has requested too long a delay, Draw returns false and the delay
// that would have been necessary.
//
// A cluster spreads retries over more time than a single member would. If that exceeds the
// remaining time, the delay is drawn from the remaining time, so that the spreading alone never
// ends a call.
func (d Delay) Draw(u, v float64) (wait time.Duration, ok bool) {
	standalone, remaining := d.Backoff, max(d.Remaining-1, 0)
	standalone.Failing = 0
	left := remaining - d.Reserve
	shortest := d.Backoff.Min
	longest := max(standalone.LongestWithin(d.Retry, d.Latency, left), min(d.Backoff.LongestWithin(d.Retry, d.Latency, left), remaining))
	wait = shortest + draw(longest-shortest, u)
	if d.SharedPause > 0 {
		wait = d.SharedPause + max(min(max(wait, d.jitterAfterPause(v)), remaining-d.SharedPause), 0)
	}
	retryAfter, ok := d.Backoff.MinDelay(d.RetryAfter)
	if wait <= retryAfter {
		// u is known to be small here, so rescale it to its full range.
		if d.SharedPause == 0 && longest > retryAfter {
			u = min(u*float64(longest-shortest)/float64(max(retryAfter-shortest, 1)), 1)
		}
		wait = retryAfter + draw(max(min(retryAfter/4, (max(remaining-d.Reserve, 0)-retryAfter)/2, NoDeadline-retryAfter), 0), u)
	}
	wait = max(wait, shortest)
	return wait, ok && wait < d.Remaining
}

// jitterAfterPause returns how long after the end of a shared pause a retry is sent, unless its
// backoff is longer. That is up to half of what was left of the pause when the call failed, and
// later is more likely than sooner.
//
// Calls are assumed to fail at a constant rate during a pause, and all their retries follow it.
// Spreading them over half of its length is proportional to the backlog, so the load afterwards
// does not depend on the length of the pause. However, calls that failed late have little of the
// pause left, and retry soon. With uniform jitter, the first moments would see ten times the
// failure rate. The square root of a uniform number gives a triangular distribution, with which the
// load starts at four times that rate and falls to zero. A fixed or minimum spread would suit only
// one length, and would delay every retry after a shorter pause.
func (d Delay) jitterAfterPause(v float64) time.Duration { return draw(d.SharedPause/2, math.Sqrt(v)) }

// draw returns a duration that is uniform within [0, longest], both ends included, if u is
// uniform in [0, 1).
func draw(longest time.Duration, u float64) time.Duration {
	return min(time.Duration(u*(float64(longest)+1)), longest)
}
