package testbed

import (
	"math"
	"slices"
	"time"
)

// Count returns the number of events in [from, to). The times must be sorted.
func Count(times []time.Duration, from, to time.Duration) int {
	first, _ := slices.BinarySearch(times, from)
	n, _ := slices.BinarySearch(times[first:], to)
	return n
}

// Peak returns the largest number of events in any window of the given length that ends in
// [from, to). The times must be sorted.
func Peak(times []time.Duration, window, from, to time.Duration) float64 {
	peak, oldest := 0, 0
	for i, t := range times {
		for times[oldest] <= t-window {
			oldest++
		}
		if t >= from && t < to {
			peak = max(peak, i-oldest+1)
		}
	}
	return float64(peak)
}

// Round rounds a figure to three decimal places.
func Round(x float64) float64 { return math.Round(x*1000) / 1000 }

// Ratio returns the rounded quotient of two counts. A divisor of 0 counts as 1.
func Ratio(n, of int) float64 { return Round(float64(n) / float64(max(of, 1))) }

// Recovery returns the seconds from the end of a fault to the start of the first 5 s in which 97 %
// of the calls succeed, in steps of 250 ms. It returns nil if no such window ends by lastCall. The
// function count returns the successes among the calls that were due in [from, to), and their total.
func Recovery(faultEnd, lastCall time.Duration, count func(from, to time.Duration) (ok, all int)) *float64 {
	const window, step = 5 * time.Second, 250 * time.Millisecond
	for from := faultEnd; from+window <= lastCall; from += step {
		if ok, all := count(from, from+window); all > 0 && float64(ok) >= 0.97*float64(all) {
			return new((from - faultEnd).Seconds())
		}
	}
	return nil
}
