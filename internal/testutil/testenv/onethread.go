package testenv

import (
	"runtime"
	"testing"
)

// RunInVirtualTime is the TestMain of a package whose tests are CPU-bound and run in virtual time.
func RunInVirtualTime(m *testing.M) {
	ReduceThreads()
	RunCPUBound(m)
}

// ReduceThreads runs all goroutines on one thread, because in virtual time more threads mostly wake
// each other. It does nothing with SLOW=1 or the race detector, where some tests use real time.
func ReduceThreads() {
	if !RaceDetector && !Slow() {
		runtime.GOMAXPROCS(1)
	}
}
