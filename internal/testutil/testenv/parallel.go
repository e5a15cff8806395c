package testenv

import (
	"sync"
	"testing"
)

// processors is held by one test that has called Meanwhile, or shared by all that have called Punctual.
var processors sync.RWMutex

// Meanwhile is t.Parallel for a test that computes, in a package whose parallel tests wait in real time: it uses the time for which
// they wait. Only one such test runs at once, so that they get a processor when they need one. With SLOW=1 or the race detector,
// where it may take long, it is not parallel.
//
// Tests that wait for their turn count towards -test.parallel.
func Meanwhile(t *testing.T) {
	t.Helper()
	if Tests() || RaceDetector {
		return
	}
	t.Parallel()
	processors.Lock()
	t.Cleanup(processors.Unlock)
}

// Punctual is t.Parallel for a test with short timeouts. No test that has called Meanwhile runs beside it. With SLOW=1 or the race
// detector, where the others could delay it for longer, it is not parallel.
func Punctual(t *testing.T) {
	t.Helper()
	if Tests() || RaceDetector {
		return
	}
	t.Parallel()
	processors.RLock()
	t.Cleanup(processors.RUnlock)
}
