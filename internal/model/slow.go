package model

// This file defines when a latency is slow for its callers' timeout. The concurrency limiter, the retry
// rules and the aggregators all use these definitions.

// Span is a length of time: a time.Duration, or seconds as the aggregators count them.
type Span interface{ ~int64 | ~float64 }

// TargetFraction places the target latency between the baseline (0) and the timeout (1). With a
// larger value, a queue is already too long when it is noticed.
const TargetFraction = 0.5

// LeavesNoHeadroom reports whether a latency without load is so high that even a short queue causes
// timeouts.
func LeavesNoHeadroom[T Span](baseline, timeout T) bool { return baseline > timeout/2 }

// The next three report whether the tail of an endpoint's ordinary latency is slow, so that late
// responses do not imply a queue. In a long-tailed distribution the mean exceeds the median, and the
// fastest responses take about half of the median.

// SlowByMean judges the tail by the mean latency.
func SlowByMean[T Span](mean, timeout T) bool { return mean > timeout/3 }

// SlowByMedian judges the tail by the median latency.
func SlowByMedian[T Span](median, timeout T) bool { return median > timeout/4 }

// SlowByFastest judges the tail by the latency of the fastest responses.
func SlowByFastest[T Span](fastest, timeout T) bool { return fastest > timeout/8 }
