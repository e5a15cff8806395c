package rootcause

import (
	"math"
	"testing"
)

// This file allows for sampling error. The order of goroutines changes the result of a world, and the seed
// changes the worlds, so a library that meets a target on average misses it in many runs.

const (
	// significance is the probability with which a library that just meets a target fails its check.
	significance = 0.01

	// minMissRate stands in for a target that permits no miss, for which the test would allow for nothing.
	minMissRate = 0.002
)

// A goal has the percentage of the cases that may miss: by its target, and before the test fails.
type goal struct{ target, limit float64 }

// exactly returns a goal that allows for no sampling error.
func exactly(percent float64) goal { return goal{percent, percent} }

// sampled returns a goal whose limit is that of a one-sided binomial test of n worlds. It applies
// to their members too, because the members of one world pass or fail together.
func sampled(percent float64, n int) goal {
	if n == 0 {
		return exactly(percent)
	}
	misses := binomialQuantile(n, max(percent/100, minMissRate), 1-significance)
	return goal{percent, max(percent, share{misses, n}.percent())}
}

// binomialQuantile returns the least k for which at most k of n trials succeed with the given confidence.
func binomialQuantile(n int, p, confidence float64) int {
	logFactorial := func(x int) float64 {
		y, _ := math.Lgamma(float64(x + 1))
		return y
	}
	sum := 0.0
	for k := range n {
		logWays := logFactorial(n) - logFactorial(k) - logFactorial(n-k)
		sum += math.Exp(logWays + float64(k)*math.Log(p) + float64(n-k)*math.Log1p(-p))
		if sum >= confidence {
			return k
		}
	}
	return n
}

// check fails the test if the misses exceed the limit, and logs if they exceed only the target. It reports
// whether they meet the target, as a share without cases does.
func (g goal) check(t *testing.T, what string, misses share) bool {
	t.Helper()
	switch {
	case misses.of == 0, misses.percent() <= g.target:
		return true
	case misses.percent() <= g.limit:
		t.Logf("missed target: %s: %v, want at most %.1f %%; the test fails above %.1f %%", what, misses, g.target, g.limit)
	default:
		t.Errorf("%s: %v, want at most %.1f %%; the test fails above %.1f %%", what, misses, g.target, g.limit)
	}
	return false
}

func TestBinomialQuantile(t *testing.T) {
	for _, tc := range []struct {
		n    int
		p    float64
		want int
	}{{1, 0.002, 0}, {1, 0.5, 1}, {12, 0.15, 5}, {192, 0.002, 2}, {100, 0.5, 62}, {10000, 0.5, 5116}} {
		if got := binomialQuantile(tc.n, tc.p, 0.99); got != tc.want {
			t.Errorf("%d trials with the probability %v: got %d, want %d", tc.n, tc.p, got, tc.want)
		}
	}
}
