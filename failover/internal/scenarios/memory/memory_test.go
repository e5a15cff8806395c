package memory

import (
	"math"
	"runtime"
	"testing"

	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

const (
	// periodRounds covers more than 512 replaced pods. The HTTP transport's cache of parsed URLs is
	// emptied at that size, so every period includes the lowest point of that cycle.
	periodRounds = 17
	// warmUpPeriods lets the bounded lists and tables fill up. The members' list of incidents is the
	// last, because all pods of a fault share one record.
	warmUpPeriods = 12
	// measuredPeriods follow the warm-up. The first is compared with the last. On the plateau, the heap
	// of three members varies by 300 kB, so the accepted growth over these periods must be well above that.
	measuredPeriods = 7
	// maxBytesPerPod is the accepted growth for each replaced pod, in each process that keeps running.
	maxBytesPerPod = 100
)

func TestHeapOfOneProcessLevelsOff(t *testing.T) {
	inWorld(t, func(w *world) {
		w.addReplica(nil)
		checkPlateau(w, 1, w.round)
	})
}

func TestHeapOfMembersLevelsOff(t *testing.T) {
	const members = 3
	inWorld(t, func(w *world) {
		for range members {
			w.addMember()
		}
		checkPlateau(w, members-1, func() {
			w.replaceNewestMember()
			w.round()
		})
	})
}

func inWorld(t *testing.T, test func(*world)) {
	t.Helper()
	testenv.SlowOnly(t, "it replaces thousands of pods")
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, func(t testing.TB) { test(newWorld(t)) })
}

// checkPlateau repeats a round, and fails if the heap still grows after the warm-up. lasting is the
// number of replicas that are never replaced.
func checkPlateau(w *world, lasting int, round func()) {
	var heaps []int
	for range warmUpPeriods + measuredPeriods {
		heap := lowestHeap(round)
		heaps = append(heaps, heap)
		decisions := len(grouptest.Decisions(w.replicas[0].Group))
		w.t.Logf("%4d pods replaced, %3d decisions in the log: %d kB", w.service.replaced.Load(), decisions, heap/1000)
	}
	if w.incidents.Load() == 0 {
		w.t.Error("the faults have caused no incident")
	}
	const pods = (measuredPeriods - 1) * periodRounds * rolloutPods
	growth := heaps[len(heaps)-1] - heaps[warmUpPeriods]
	if perPod := growth / (pods * lasting); perPod > maxBytesPerPod {
		w.t.Errorf("the heap of a process grows by %d bytes for each replaced pod, want at most %d", perPod, maxBytesPerPod)
	}
}

// lowestHeap runs a period, and returns the lowest live heap after any of its rounds. A leak raises
// that, whereas open connections and the state of a recent incident do not.
func lowestHeap(round func()) int {
	lowest := math.MaxInt
	for range periodRounds {
		round()
		lowest = min(lowest, liveHeap())
	}
	return lowest
}

// liveHeap returns the bytes of all reachable objects.
func liveHeap() int {
	runtime.GC()
	runtime.GC() // A sync.Pool keeps its objects for one collection.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}
