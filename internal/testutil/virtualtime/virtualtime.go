// Package virtualtime runs tests in a bubble of testing/synctest, with package random seeded.
//
// A seed does not determine the order of goroutines or maps, the random choices of dependencies,
// crypto/rand, or anything in real time. A test with simultaneous calls or a cluster may therefore need
// several runs to fail again. The simulator repeats exactly.
package virtualtime

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
)

const seedVariable = "TEST_SEED"

var (
	// running is held while a bubble runs, and guards latest. Bubbles take turns because a goroutine
	// can cheaply tell that it is in a bubble, but not in which one: only a stack trace shows that,
	// and time.AfterFunc does not pass on profiler labels.
	running sync.Mutex
	latest  = map[string]*run{} // by the name of the test
)

// A run is one of the executions of a test that -count asks for.
type run struct {
	t                 *testing.T
	seed              uint64
	started, returned int // numbers of bubbles
}

// Test is synctest.Test with seeded randomness. The numbers depend on the seed, the name of the test
// and how many bubbles it has run, but not on other tests. The seed is TEST_SEED, or 1 by default,
// and grows by one with each repetition under -count. A test that fails logs its seed.
//
// If parallel tests call Test, their bubbles run one at a time.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	running.Lock()
	defer running.Unlock()
	r := runOf(t)
	r.started++
	shared.seed(fmt.Sprintln(r.seed, t.Name(), r.started))
	synctest.Test(t, test)
	r.returned++
}

// runOf returns the run of t, which begins with its first bubble.
func runOf(t *testing.T) *run {
	t.Helper()
	previous := latest[t.Name()]
	if previous != nil && previous.t == t {
		return previous
	}
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv(seedVariable), "1"), 10, 64)
	if err != nil {
		t.Fatalf("%s must be a non-negative integer: %v", seedVariable, err)
	}
	if previous != nil {
		seed = previous.seed + 1
	}
	r := &run{t: t, seed: seed}
	latest[t.Name()] = r
	t.Cleanup(func() {
		// A deadlocked bubble panics, and cleanups run before that marks the test as failed.
		if t.Failed() || r.returned < r.started {
			t.Logf("to draw the same random numbers again, set %s=%d", seedVariable, seed)
		}
	})
	return r
}
