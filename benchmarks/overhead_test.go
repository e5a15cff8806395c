package benchmarks

import (
	"slices"
	"testing"
	"time"
)

// BenchmarkLoopbackOverhead reports how many times as long as the bare client each client takes for a healthy
// call over loopback. The clients take turns in short runs, and the result is the median of the ratios
// within a round, so that the load of the machine affects all alike.
func BenchmarkLoopbackOverhead(b *testing.B) {
	b.Run("HTTP", func(b *testing.B) { pairedRuns(b, served(b)) })
	b.Run("gRPC", func(b *testing.B) { pairedRuns(b, called()) })
}

// pairedRuns compares the subjects with the first one.
func pairedRuns(b *testing.B, subjects []subject) {
	const callsPerRun = 20
	calls := make([]func(), len(subjects))
	for i, s := range subjects {
		calls[i] = s.make(b)
	}
	took, ratios := make([]float64, len(calls)), make([][]float64, len(calls))
	for round := 0; b.Loop(); round++ {
		for k := range calls {
			i := (round + k) % len(calls)
			start := time.Now()
			for range callsPerRun {
				calls[i]()
			}
			took[i] = float64(time.Since(start))
		}
		for i := range calls {
			ratios[i] = append(ratios[i], took[i]/took[0])
		}
	}
	b.ReportMetric(0, "ns/op")
	for i := 1; i < len(subjects); i++ {
		slices.Sort(ratios[i])
		b.ReportMetric(ratios[i][len(ratios[i])/2], subjects[i].name+"/base")
	}
}
