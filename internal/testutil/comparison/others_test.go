package comparison

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

var others = flag.Uint64("others", 0, "the number of seeds for each case of TestOthers, which is skipped by default")

// otherCases are the cases of "Where others do better" in docs/guarantees.md. Each changes the world
// of lookups.
var otherCases = []struct {
	name   string
	rival  rival
	change func(*world)
}{
	{"LongOutage", plainRetries, func(w *world) {
		w.fault = refused
		w.lasts = 30 * time.Second
	}},
	{"CrashLoop", plainRetries, func(w *world) { w.fault = flap }},
	{"CrashLoopWithMaxAttempts", plainRetries, func(w *world) {
		w.fault = flap
		w.settings = threeAttempts
	}},
	{"FullQueue", plainRetries, func(w *world) {
		w.fault = refused
		w.lasts = shortOutage
		w.settings = settings{name: "MaxCalls of 20", maxCalls: 20}
	}},
	{"MostAttemptsFail", plainRetries, func(w *world) { w.fault = mostlyFailing }},
	{"TightStandby", plainRetries, func(w *world) {
		w.fault = hang
		w.topology = otherZone
		w.shape = "uniform"
		w.throughput = []float64{2 * w.rate, 1.2 * w.rate}
		w.setsCapacity = true
	}},

	{"Stall", patientCalls, func(w *world) {
		w.fault = stall
		w.lasts = 6 * time.Second
		w.handlers = 4
		w.writes = 0.3
	}},
	{"BriefOverload", patientCalls, func(w *world) {
		w.fault = overload
		w.lasts = 15 * time.Second
		w.capacity = 0.5
	}},
	{"WorkerPool", plainCalls, func(w *world) {
		w.fault = overload
		w.capacity = 0.3
		w.traffic = workers
		w.shape = "constant"
		w.median = time.Second
		w.timeout = 4 * time.Second
		w.settings = threeAttempts
	}},
	{"RepeatedPauses", patientCalls, func(w *world) {
		w.fault = pauses
		w.maxWait = -1
	}},
	{"LongBatches", plainCalls, func(w *world) { w.useLongBatches(0.8) }},
	{"ExpensiveRequests", plainCalls, func(w *world) {
		w.handlers = 8
		w.deadline = 5 * time.Second
		w.beside = []flow{brokenRoute(expensive, 0.5)}
	}},
	{"BusyRouteFails", plainCalls, besideBusyRoute(internalError)},
	{"BusyRouteHangs", plainCalls, besideBusyRoute(hang)},
	{"CostlyRejections", plainCalls, func(w *world) {
		w.fault = surge
		w.shape = "uniform"
		w.throughput = []float64{25}
		w.discipline = shedsAtCost
	}},
	{"SharedProcessors", plainCalls, shortOfCPU(time.Second)},
	{"SharedProcessorsWithoutTimeout", plainCalls, shortOfCPU(0)},
	{"CacheFlush", plainCalls, flushedCache(time.Second)},
	{"CacheFlushWithoutTimeout", plainCalls, flushedCache(0)},
}

func besideBusyRoute(f fault) func(*world) {
	return func(w *world) {
		w.rate = 3
		w.deadline = 2500 * time.Millisecond
		w.beside = []flow{brokenRoute(f, 27)}
	}
}

// TestOthers measures the cases in which other clients may do better. A loss does not fail it.
func TestOthers(t *testing.T) {
	nettest.SkipUnderRace(t)
	if *others == 0 {
		t.Skip("set -others to measure these cases")
	}
	table := "| failed calls: ours / theirs | against | HTTP | HTTP, cluster | gRPC | gRPC, cluster |\n|---|---|--:|--:|--:|--:|\n"
	for _, c := range otherCases {
		t.Run(c.name, func(t *testing.T) {
			w := lookups(*firstSeed)
			w.rival = c.rival
			c.change(&w)
			table += fmt.Sprintf("| %s | %v |", c.name, c.rival)
			for _, w.entry = range []entry{viaHTTP, viaGRPC} {
				for _, w.replicas = range []int{1, 4} {
					table += " " + measure(t, w) + " |"
				}
			}
			table += "\n"
		})
	}
	fmt.Print(table)
}

// measure returns a table cell with the shares of failed calls since the fault began. It is bold if
// the library is behind.
func measure(t *testing.T, w world) string {
	var ours, theirs result
	for range *others {
		ours.addSinceFault(runOurs(t, w))
		theirs.addSinceFault(runSimple(t, w))
		w.seed++
	}
	percent := func(r result) float64 { return 100 * float64(r.failed) / float64(r.calls) }
	cell := fmt.Sprintf("%.1f / %.1f %%", percent(ours), percent(theirs))
	if ours.losesMoreThan(theirs) {
		return "**" + cell + "**"
	}
	return cell
}
