// Package backoff computes the delay before a retry: exponential backoff with full jitter, bounded
// by the caller's deadline, and extended by any delay that the server has requested.
//
// Backoff is the exponential schedule. Delay combines it with the other constraints on one retry.
package backoff

import (
	"math"
	"time"
)

// Backoff computes the delays before retries: exponential, capped, and with full jitter (Brooker,
// "Exponential backoff and jitter", 2015). It is pure; callers pass in the random numbers.
type Backoff struct {
	// Base is the longest delay before the first retry. It doubles with each further retry. The
	// default is DefaultBaseDelay; a negative value means no delay.
	Base time.Duration
	// Max is the longest delay before any retry. The default is DefaultMaxDelay, or Base if that is
	// longer.
	Max time.Duration
	// Min is the shortest delay before any retry. It takes precedence over Max. Unless Base is
	// longer, the backoff grows from twice Min instead.
	Min time.Duration
	// MaxRetryAfter is the longest delay that an endpoint may request. If it requests more, there
	// is no retry. The default is DefaultMaxRetryAfter, or Max if that is longer. A negative value
	// means that the endpoint's request is ignored.
	MaxRetryAfter time.Duration
	// Failing is how many members see failures, or 0 if unknown. From two on, the base grows with
	// their number; see scaleForCluster.
	Failing int
}

// Longest returns the longest delay before the n-th retry, counting from 1. latency is the
// endpoint's median latency, or 0 if unknown; the base is at least that.
func (b Backoff) Longest(n int, latency time.Duration) time.Duration {
	return max(b.exponential(n, latency), b.Min)
}

// minGrowthDivisor limits the growth from Min to a part of the time that a call can spare.
const minGrowthDivisor = 4

// LongestWithin is Longest for a call that must begin its last attempt within the given time. The
// growth that is only due to Min leaves most of that time to further retries.
func (b Backoff) LongestWithin(n int, latency, left time.Duration) time.Duration {
	withoutMin := b
	withoutMin.Min = 0
	grown := min(b.Longest(n, latency), b.Min+max(left-b.Min, 0)/minGrowthDivisor)
	return max(withoutMin.Longest(n, latency), grown)
}

// exponential is Longest without the precedence of Min over Max.
func (b Backoff) exponential(n int, latency time.Duration) time.Duration {
	base, limit := b.Base, b.maxDelay()
	switch {
	case base < 0:
		return 0
	case base == 0:
		base = DefaultBaseDelay
	}
	if base <= b.Min { // Otherwise the first delays would neither grow nor vary.
		base = b.Min + min(b.Min, math.MaxInt64-b.Min)
	}
	base = b.scaleForCluster(max(base, latency), limit)
	for ; n > 1 && base < limit; n-- {
		base += min(base, limit-base) // doubles the base without overflow
	}
	return min(base, limit)
}

// Total returns the sum of the longest delays before the first n retries at an endpoint of unknown
// latency, or limit if that is less.
func (b Backoff) Total(n int, limit time.Duration) (sum time.Duration) {
	delay, longest := b.exponential(1, 0), b.maxDelay()
	for range n {
		sum += min(max(delay, b.Min), limit-sum)
		delay += min(delay, longest-delay)
	}
	return sum
}

// maxDelay returns Max with its default applied.
func (b Backoff) maxDelay() time.Duration {
	if b.Max <= 0 {
		return max(DefaultMaxDelay, b.Base)
	}
	return b.Max
}

// MinDelay returns the minimum delay if the endpoint has requested retryAfter, and whether a retry
// is allowed. A request above MaxRetryAfter is not shortened: the retry would still come too early
// for the endpoint, and the caller would have waited for nothing.
func (b Backoff) MinDelay(retryAfter time.Duration) (wait time.Duration, ok bool) {
	limit := b.maxRetryAfter()
	if limit < 0 {
		return 0, true
	}
	return retryAfter, retryAfter <= limit
}

// maxRetryAfter returns MaxRetryAfter with its default applied, or -1 if it is negative.
func (b Backoff) maxRetryAfter() time.Duration {
	if b.MaxRetryAfter == 0 {
		return b.defaultMaxRetryAfter()
	}
	return max(b.MaxRetryAfter, -1)
}

func (b Backoff) defaultMaxRetryAfter() time.Duration { return max(DefaultMaxRetryAfter, b.maxDelay()) }

// scaleForCluster lengthens the base while several members see failures. It multiplies the base by
// 1 + log2 of their number, up to limit.
//
// A factor as large as the number itself would spread retries evenly even if they all came
// at once. But then a fleet of a thousand would wait for seconds where a single client
// waits for ten milliseconds, and limiting the number of retries is the budget's job, not
// the backoff's. In the simulator, neither that factor nor the square root of the number
// did any better.
func (b Backoff) scaleForCluster(base, limit time.Duration) time.Duration {
	if b.Failing < 2 {
		return base
	}
	factor := 1 + math.Log2(float64(b.Failing))
	if float64(base) >= float64(limit)/factor {
		return max(base, limit)
	}
	return time.Duration(float64(base) * factor)
}
