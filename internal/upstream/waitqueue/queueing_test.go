package waitqueue

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// The median is 100 ms in all cases.
func TestLatenciesThatShowAQueue(t *testing.T) {
	long := slices.Repeat([]time.Duration{sec}, 100)
	for _, tc := range []struct {
		name      string
		tail      time.Duration
		latencies []time.Duration
		want      bool
	}{
		{"one above the tail", 120 * ms, []time.Duration{sec}, false},
		{"two above the tail", 120 * ms, []time.Duration{140 * ms, 140 * ms}, true},
		{"a small rise of a constant latency", 100 * ms, slices.Repeat([]time.Duration{120 * ms}, 9), false},
		{"four slow ones within the tail", sec, slices.Repeat([]time.Duration{200 * ms}, 4), false},
		{"five slow ones within the tail", sec, slices.Repeat([]time.Duration{200 * ms}, 5), true},
		{"two slow ones if the tail is unknown", 0, []time.Duration{sec, sec}, false},
		{"one fast latency after a long queue", 120 * ms, slices.Concat(long, []time.Duration{100 * ms}), true},
		{"two fast latencies after it", 120 * ms, slices.Concat(long, []time.Duration{100 * ms, 100 * ms}), false},
	} {
		var q queueing
		for _, latency := range tc.latencies {
			q.add(Success{Latency: latency, Tail: tc.tail}, 100*ms)
		}
		if got := q.evident(); got != tc.want {
			t.Errorf("%s: evident() = %v, want %v", tc.name, got, tc.want)
		}
	}
}

// A false alarm withholds the retries of random failures, so it must be rare however much the latency varies.
func TestVariationIsRarelyTakenForAQueue(t *testing.T) {
	const samples, z95 = 100_000, 1.645
	for _, sigma := range []float64{.1, .3, .6, 1, 2} {
		random := rand.New(rand.NewPCG(1, 2))
		logNormal := func(z float64) time.Duration { return time.Duration(math.Exp(sigma*z) * float64(sec)) }
		var q queueing
		var evident, certain float64 // in percent
		for range samples {
			q.add(Success{Latency: logNormal(random.NormFloat64()), Tail: logNormal(z95)}, sec)
			if q.evident() {
				evident += 100.0 / samples
			}
			if q.certain() {
				certain += 100.0 / samples
			}
		}
		if evident > 8 || certain > .5 {
			t.Errorf("with a sigma of %v, a queue is evident after %.1f %% of the successes, and certain after %.1f %%", sigma, evident, certain)
		}
	}
}
