package comparison

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	fleets  = flag.Uint64("fleets", testenv.Size[uint64](2, 7), "the number of worlds in TestFleets")
	details = flag.Bool("details", false, "make TestFleets and TestRegret print every world, and TestFleets a table for each kind of world")

	withAttemptTimeout = flag.Bool("attempt-timeout", false, "make TestFleets set an AttemptTimeout of 1 s, instead of using the defaults")
	withPlainCalls     = flag.Bool("plain", false, "make TestFleets also run plain calls, on which no check depends")
)

// A cluster must reach these targets in the totals of at least minWorldsForTargets worlds.
// A point is one percent of the calls.
const (
	minWorldsForTargets = 100

	// Separate replicas lose more with an AttemptTimeout, because they abandon and resend requests
	// in an overload. With the defaults, a cluster must only be no worse.
	minPointsSaved            = 0.0 // against separate replicas
	minPointsSavedWithTimeout = 2.0

	maxPointsOverProcess            = 1.5 // against one process
	maxPointsOverProcessWithTimeout = 2.0

	maxWorldsBehind = 0.04 // the share of worlds in which it is behind separate replicas
	maxRequestRatio = 0.8  // to the requests of separate replicas during the fault
)

// These limits apply to any number of worlds. They detect only a breakdown, because the results of
// a few worlds vary between runs.
const (
	maxPointsLost      = 25.0 // against separate replicas
	maxRequestRatioAny = 2.0
)

// TestFleets runs each world with separate replicas, with a cluster, and with one process.
func TestFleets(t *testing.T) {
	nettest.SkipUnderRace(t)
	filter, err := regexp.Compile(*only)
	if err != nil {
		t.Fatal(err)
	}
	var all fleetTotals
	byKind := map[string]fleetTotals{}
	for i := range *fleets {
		w := drawFleet(*firstSeed + i).withPast()
		if *withAttemptTimeout {
			w.timeout = fleetAttemptTimeout
		}
		if !filter.MatchString(w.fleetString()) {
			continue
		}
		var o outcomes
		for _, l := range layouts() {
			o[l] = runLayout(t, w, l)
		}
		all = all.plus(o)
		for _, kind := range w.fleetKinds() {
			byKind[kind] = byKind[kind].plus(o)
		}
		if *details {
			fmt.Printf("seed %d: %s\n%v", w.seed, w.fleetString(), o)
		}
	}
	if all.worlds == 0 {
		t.Fatal("no world matches")
	}
	if *details {
		for _, kind := range slices.Sorted(maps.Keys(byKind)) {
			fmt.Printf("%s\n%v\n", kind, byKind[kind])
		}
	}
	fmt.Print(all)

	all.checkLimits(t)
	if *only == "" && all.worlds >= minWorldsForTargets {
		all.checkTargets(t)
	}
}

// layouts returns the layouts that the flags select.
func layouts() []layout {
	if *withPlainCalls {
		return []layout{unguarded, separate, clustered, oneProcess}
	}
	return []layout{separate, clustered, oneProcess}
}

// outcomes are those of one world, by layout.
type outcomes [len(layoutNames)]outcome

// verdict compares a layout with separate replicas.
func (o outcomes) verdict(l layout) verdict {
	if o[l].losesMoreThan(o[separate].result) {
		return behind
	}
	if o[separate].losesMoreThan(o[l].result) {
		return ahead
	}
	return level
}

func (o outcomes) String() string {
	var b strings.Builder
	for _, l := range layouts() {
		run := o[l]
		fmt.Fprintf(&b, "\t%v: %v, %d of %d calls fail, load %.2f\n", l, o.verdict(l), run.failed, run.calls, run.load)
		if *fleets > 1 {
			continue
		}
		for zone, r := range run.zones {
			fmt.Fprintf(&b, "\t\t%s: failed calls by second %v; last error: %.300v\n", zoneName(zone), r.failedAt, r.lastError)
		}
	}
	return b.String()
}

// fleetTotals sums shares rather than counts, so that busy worlds do not dominate.
type fleetTotals struct {
	worlds  int
	layouts [len(layoutNames)]struct {
		failed, load float64
		verdicts     [len(verdictNames)]int
	}
}

func (f fleetTotals) plus(o outcomes) fleetTotals {
	f.worlds++
	for _, l := range layouts() {
		run, sum := o[l], &f.layouts[l]
		sum.failed += float64(run.failed) / float64(max(run.calls, 1))
		sum.load += run.load
		sum.verdicts[o.verdict(l)]++
	}
	return f
}

func (f fleetTotals) percentFailed(l layout) float64 {
	return 100 * f.layouts[l].failed / float64(f.worlds)
}

func (f fleetTotals) requestRatio(l layout) float64 {
	return f.layouts[l].load / f.layouts[separate].load
}

// String returns a Markdown table.
func (f fleetTotals) String() string {
	var b strings.Builder
	configuration := "the defaults"
	if *withAttemptTimeout {
		configuration = "`AttemptTimeout` of 1 s"
	}
	fmt.Fprintf(&b, "| %d random faults, %s | failed calls | faults with fewer losses than separate replicas | faults with more | requests during the fault |\n", f.worlds, configuration)
	fmt.Fprintln(&b, "|---|--:|--:|--:|--:|")
	for _, l := range layouts() {
		sum := f.layouts[l]
		fmt.Fprintf(&b, "| %v | %.1f %% | %d | %d | %.2f |\n", l, f.percentFailed(l), sum.verdicts[ahead], sum.verdicts[behind], f.requestRatio(l))
	}
	return b.String()
}

func (f fleetTotals) checkLimits(t *testing.T) {
	if lost := f.percentFailed(clustered) - f.percentFailed(separate); lost > maxPointsLost {
		t.Errorf("a cluster loses %.1f points more than separate replicas, want at most %v", lost, maxPointsLost)
	}
	f.checkRequests(t, maxRequestRatioAny)
}

func (f fleetTotals) checkTargets(t *testing.T) {
	minSaved, maxLost := minPointsSaved, maxPointsOverProcess
	if *withAttemptTimeout {
		minSaved, maxLost = minPointsSavedWithTimeout, maxPointsOverProcessWithTimeout
	}
	if saved := f.percentFailed(separate) - f.percentFailed(clustered); saved < minSaved {
		t.Errorf("a cluster saves %.1f points against separate replicas, want at least %v", saved, minSaved)
	}
	if lost := f.percentFailed(clustered) - f.percentFailed(oneProcess); lost > maxLost {
		t.Errorf("a cluster loses %.1f points more than one process, want at most %v", lost, maxLost)
	}
	allowed := int(maxWorldsBehind * float64(f.worlds))
	if n := f.layouts[clustered].verdicts[behind]; n > allowed {
		t.Errorf("a cluster is behind separate replicas in %d of %d worlds, want at most %d", n, f.worlds, allowed)
	}
	f.checkRequests(t, maxRequestRatio)
}

func (f fleetTotals) checkRequests(t *testing.T, limit float64) {
	if ratio := f.requestRatio(clustered); ratio > limit {
		t.Errorf("a cluster sends %.2f times the requests of separate replicas, want at most %v", ratio, limit)
	}
}
