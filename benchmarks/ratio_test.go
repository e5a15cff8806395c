package benchmarks

import (
	"math"
	"testing"
	"time"
)

// comparisons are the pairs of subjects that BenchmarkRatios measures. If a base is named, its time
// is subtracted from both sides.
var comparisons = []struct {
	name               string
	subjects           []subject
	ours, theirs, base string
}{
	{"healthy call", healthy, "murmuration", "gobreaker", ""},
	{"healthy call", healthy, "murmuration", "gobreaker-rolling", ""},
	{"healthy call", healthy, "murmuration", "failsafe", ""},
	{"healthy call", healthy, "murmuration", "failsafe-simple-breaker", ""},
	{"healthy call with 64 endpoints", siblings, "64 endpoints", "2 endpoints", ""},
	{"healthy call with a timeout", healthy, "murmuration-attempt-timeout", "gobreaker", ""},
	{"call refused by the cluster", refused, "murmuration-dimmed", "gobreaker", ""},
	{"call refused by the local breaker", refused, "murmuration-open", "gobreaker", ""},
	{"call refused by the local breaker", refused, "murmuration-open", "failsafe-breaker", ""},
	{"retried call", retried, "murmuration", "failsafe", ""},
	{"HTTP over a stub", stubbed(), "murmuration", "failsafe", "base"},
	{"gRPC over a stub", unstarted(), "murmuration", "failsafe", "base"},
	// This is last because the first use of a class makes all later calls in the process look for one.
	{"healthy call with a class", healthy, "murmuration-class", "murmuration", ""},
}

// callsPerRound keeps a round short enough that some rounds run without being preempted.
const callsPerRound = 2_000

// BenchmarkRatios reports the time of a call (ns/op), the time of the call it is compared with
// (other-ns/op), and their ratio. Each iteration runs one round of each side, so both see the same
// conditions. The fastest round of each side is reported, because noise only adds time.
func BenchmarkRatios(b *testing.B) {
	for _, c := range comparisons {
		b.Run(c.name+" vs "+c.theirs, func(b *testing.B) {
			calls := []func(){prepare(b, c.subjects, c.ours), prepare(b, c.subjects, c.theirs)}
			fastest := []float64{math.Inf(1), math.Inf(1), 0}
			if c.base != "" {
				calls, fastest[2] = append(calls, prepare(b, c.subjects, c.base)), math.Inf(1)
			}
			for b.Loop() {
				for i, call := range calls {
					fastest[i] = min(fastest[i], timeRound(call))
				}
			}
			ours, theirs := fastest[0]-fastest[2], fastest[1]-fastest[2]
			b.ReportMetric(ours, "ns/op")
			b.ReportMetric(theirs, "other-ns/op")
			b.ReportMetric(ours/theirs, "ratio")
		})
	}
}

// timeRound runs one round and returns the mean time of a call in nanoseconds.
func timeRound(call func()) float64 {
	start := time.Now()
	for range callsPerRound {
		call()
	}
	return float64(time.Since(start).Nanoseconds()) / callsPerRound
}
