package combinations

import (
	"flag"
	"fmt"
	"io"
	"log"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

var (
	firstSeed     = flag.Uint64("seed", 1, "the seed of the first world")
	worldCount    = flag.Uint64("worlds", 0, "the number of worlds; by default a fixed sample")
	realTimeCount = flag.Uint64("realtime", 0, "the number of worlds in TestInRealTime")
	busyPercent   = flag.Int("busy", 5, "the percentage of worlds with 100 to 200 calls a second")
	quietPercent  = flag.Int("quiet", 15, "the percentage of the other worlds that have no faults")
)

// sample has the seeds that run without -worlds. Together they have every entry point and load,
// single processes and clusters, and the situations that the rules twice, names, unfinished and
// secret need. A change of the draws gives them other worlds, which -v describes.
var sample = []uint64{4, 11, 12, 26, 28, 30, 38, 48, 59, 65, 66, 69, 82, 118}

func TestMain(m *testing.M) {
	log.SetOutput(io.Discard) // Groups without a Logger write their warnings there.
	testenv.RunCPUBound(m)
}

// consecutiveSeeds returns n seeds, from -seed on.
func consecutiveSeeds(n uint64) []uint64 {
	var seeds []uint64
	for i := range n {
		seeds = append(seeds, *firstSeed+i)
	}
	return seeds
}

func TestDrawn(t *testing.T) {
	seeds := consecutiveSeeds(*worldCount)
	if len(seeds) == 0 {
		nettest.SkipUnderRace(t) // The soak passes -worlds, and repeats a run in which the detector crashes.
		seeds = sample
	}
	var total totals
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			go watchForFreeze(t.Context(), seed)
			virtualtime.Test(t, func(t *testing.T) {
				r := newResults()
				drawWorld(seed, r, inVirtualTime).run()
				time.Sleep(time.Minute)
				synctest.Wait()
				r.checkHooksEnded()
				r.checkGoroutinesEnded()
				r.checkGroupsFreed()
				r.report(t, &total)
			})
		})
	}
	t.Log(&total)
}

// TestInRealTime covers what virtual time cannot run: net/http's draining of an HTTP/1 body that the
// caller closes during a Read. It runs many worlds at once, and judges no durations.
func TestInRealTime(t *testing.T) {
	if *realTimeCount == 0 {
		t.Skip("set -realtime to run this test")
	}
	var total totals
	var wg sync.WaitGroup
	for _, seed := range consecutiveSeeds(*realTimeCount) {
		wg.Go(func() {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				r := newResults()
				drawWorld(seed, r, inRealTime).run()
				r.report(t, &total)
			})
		})
		time.Sleep(time.Second) // This spreads the load.
	}
	wg.Wait()
	t.Log(&total)
}
