package testbed

import (
	"context"
	"math"
	"math/rand/v2"
	"time"
)

// Gap draws the time between two events of a Poisson process with the given rate per second.
func Gap(rate float64) time.Duration {
	return time.Duration(rand.ExpFloat64() / rate * float64(time.Second))
}

// Arrivals returns the times of a Poisson process with the given rate per second, up to length. The
// result is reproducible; each stream of a seed is an independent process.
func Arrivals(seed uint64, stream int, rate float64, length time.Duration) []time.Duration {
	random := rand.New(rand.NewPCG(seed, uint64(stream)))
	var times []time.Duration
	for seconds := 0.0; ; {
		seconds += random.ExpFloat64() / rate
		at := time.Duration(seconds * float64(time.Second))
		if at >= length {
			return times
		}
		times = append(times, at)
	}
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

// Sleep waits for d. If ctx ends first, it returns the context's error.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
