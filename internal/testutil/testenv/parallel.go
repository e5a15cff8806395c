package testenv

import (
	"sync"
	"testing"
)

// processors is held by the running test that has called ParallelCPUBound.
var processors sync.Mutex

// ParallelCPUBound is t.Parallel for a CPU-bound test in a package whose other parallel tests wait
// in real time, so that it runs while they wait. Only one such test runs at a time, which leaves
// the others a processor. With SLOW=1 or the race detector, where it may take long, the test is not
// parallel.
//
// Tests that wait for the lock count towards -test.parallel.
func ParallelCPUBound(t *testing.T) {
	t.Helper()
	if Slow() || RaceDetector {
		return
	}
	t.Parallel()
	processors.Lock()
	t.Cleanup(processors.Unlock)
}
