package fleetsize

import (
	"flag"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

var (
	members  = flag.String("members", "12", "the sizes of the fleets, separated by commas")
	steady   = flag.Duration("steady", 10*time.Second, "the healthy phase of the largest fleet; 1,000 members exchange their state every 3m")
	profiles = flag.String("profiles", "", "an existing folder for the CPU profile of each phase")
)

// These are the targets. The ratios compare a fleet with the smallest one.
const (
	maxVerdictRatio    = 2
	maxProbesPerSecond = 4
	maxReportCPURatio  = 1.5 // It depends on the machine, so it is only printed.
)

// maxStretch limits how much longer a smaller fleet stays healthy, to yield as many CPU samples.
const maxStretch = 10

func TestFleetSizes(t *testing.T) {
	nettest.SkipUnderRace(t)
	sizes := parseSizes(t)
	p := newProfiler(t)
	var results []result
	for _, size := range sizes {
		stretch := min(slices.Max(sizes)/size, maxStretch)
		virtualtime.Test(t, func(t *testing.T) {
			results = append(results, measure(t, p, size, *steady*time.Duration(stretch)))
		})
	}
	smallest, largest := results[0], results[len(results)-1]
	t.Logf("\n%s\nA report costs %.2f times as much CPU at %d members as at %d. The target is at most %v.",
		table(results), largest.steady.cpuPerReport()/smallest.steady.cpuPerReport(), largest.size, smallest.size, maxReportCPURatio)
	for _, r := range results {
		checkTargets(t, r, smallest)
		checkAttribution(t, r)
	}
}

func checkTargets(t *testing.T, r, smallest result) {
	if r.verdictTime > maxVerdictRatio*smallest.verdictTime {
		t.Errorf("%d members need %v for the verdict, over %d times the %v that %d need", r.size, r.verdictTime, maxVerdictRatio, smallest.verdictTime, smallest.size)
	}
	if r.probesPerSecond > maxProbesPerSecond {
		t.Errorf("%d members send %.1f probes a second, want at most %d", r.size, r.probesPerSecond, maxProbesPerSecond)
	}
	if r.probesPerSecond == 0 {
		t.Errorf("%d members send no probes", r.size)
	}
}

// checkAttribution fails if a change of the library has broken how the aggregators are told apart.
func checkAttribution(t *testing.T, r result) {
	reports := r.steady.aggregator.messagesIn - r.steady.ordinary.messagesIn
	if reports < float64(r.size)*r.steady.seconds {
		t.Errorf("the supposed aggregators of %d members receive %.0f reports in %.0f s, under one a second from each", r.size, reports, r.steady.seconds)
	}
	if r.extraBytes <= 0 {
		t.Errorf("the aggregators of %d members retain no memory; update aggregatorCode", r.size)
	}
}

// parseSizes returns the values of -members in ascending order.
func parseSizes(t *testing.T) (sizes []int) {
	for field := range strings.SplitSeq(*members, ",") {
		size, err := strconv.Atoi(field)
		if err != nil {
			t.Fatalf("-members: %v", err)
		}
		if size <= quorum.Aggregators {
			t.Fatalf("-members: a fleet of %d has only aggregators; use more than %d", size, quorum.Aggregators)
		}
		sizes = append(sizes, size)
	}
	slices.Sort(sizes)
	return sizes
}
