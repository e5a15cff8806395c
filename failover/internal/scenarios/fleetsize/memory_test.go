package fleetsize

import (
	"regexp"
	"runtime"
)

// aggregatorCode matches the functions that only a service's aggregators run.
var aggregatorCode = regexp.MustCompile(`/internal/cluster/aggregator\.|/internal/quota\.\(\*Aggregator\)|\(\*Member\)\.(receiveReport|recordContact)`)

// liveBytes returns the size of the live heap and the stacks.
func liveBytes() float64 {
	collectGarbage()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc + stats.StackInuse)
}

// collectGarbage runs two cycles, because pools and the heap profile lag by one.
func collectGarbage() {
	runtime.GC()
	runtime.GC()
}

// retainedByAggregators returns the bytes that aggregatorCode allocates during a phase, and keeps.
// It records every allocation, which is too slow for a phase whose CPU time is measured.
func retainedByAggregators(phase func()) float64 {
	before := profiledAggregatorBytes()
	usualRate := runtime.MemProfileRate
	runtime.MemProfileRate = 1
	phase()
	runtime.MemProfileRate = usualRate
	return float64(profiledAggregatorBytes() - before)
}

func profiledAggregatorBytes() (total int64) {
	collectGarbage()
	var records []runtime.MemProfileRecord
	n, complete := runtime.MemProfile(nil, false)
	for !complete {
		records = make([]runtime.MemProfileRecord, 2*n)
		n, complete = runtime.MemProfile(records, false)
	}
	for _, r := range records[:n] {
		if inAggregatorCode(r.Stack()) {
			total += r.InUseBytes()
		}
	}
	return total
}

func inAggregatorCode(stack []uintptr) bool {
	frames := runtime.CallersFrames(stack)
	for {
		frame, more := frames.Next()
		if aggregatorCode.MatchString(frame.Function) {
			return true
		}
		if !more {
			return false
		}
	}
}
