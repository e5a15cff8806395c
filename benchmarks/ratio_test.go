package benchmarks

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/racedetector"
)

// ratios are the prices that must not rise: what ours takes over what theirs takes,
// each beyond its base if there is one, and the most allocations beyond that. The
// limits leave room for what machines differ in: how long reading the clock and atomic operations take. A round is
// short enough to fit between two interruptions on a busy machine. README.md has what was measured.
var ratios = []struct {
	name               string
	subjects           []subject
	ours, theirs, base string
	calls              int // in a round
	limit, allocations float64
}{
	{"healthy call", healthy, "murmuration", "gobreaker", "", 4_000, 1.15, 0},
	{"healthy call", healthy, "murmuration", "gobreaker-rolling", "", 4_000, 1.1, 0},
	{"healthy call", healthy, "murmuration", "failsafe", "", 5_000, .3, 0},
	{"healthy call", healthy, "murmuration", "failsafe-simple-breaker", "", 5_000, .3, 0},
	{"healthy call to one of 64 endpoints", siblings, "64 endpoints", "2 endpoints", "", 4_000, 1.4, 0},
	{"healthy call with a timeout", healthy, "murmuration-attempt-timeout", "gobreaker", "", 4_000, 2, 1},
	{"call refused by the cluster", refused, "murmuration-dimmed", "gobreaker", "", 4_000, 1.1, 0},
	{"call refused by the local breaker", refused, "murmuration-open", "gobreaker", "", 4_000, 1.55, 0},
	{"retried call", retried, "murmuration", "failsafe", "", 2_000, .95, 2},
	{"HTTP over a stub", stubbed(), "murmuration", "failsafe", "base", 2_000, .7, 2},
	{"gRPC over a stub", unstarted(), "murmuration", "failsafe", "base", 2_000, .75, 4},
	{"healthy call with a class", healthy, "murmuration-class", "murmuration", "", 4_000, 1.2, 0},
}

// TestRatios guards the price of the hot path as ratios to what others take, measured
// in turn in one run; of each side the best of many short rounds counts, for noise
// only ever adds. Where a ratio is too high it is measured for longer, and then in new processes:
// now and then a call takes a fifth longer in all rounds of one.
func TestRatios(t *testing.T) {
	if testing.Short() || racedetector.Enabled {
		t.Skip("measures for some seconds, and not with the race detector")
	}
	table := t // as README.md has it
	table.Log("| | ns | beside | ns | ratio | limit | allocations | limit |")
	table.Log("|---|---|---|---|---|---|---|---|")
	for _, r := range ratios {
		t.Run(r.name+" to "+r.theirs, func(t *testing.T) {
			sides := []func(){ready(t, r.subjects, r.ours), ready(t, r.subjects, r.theirs)}
			if r.base != "" {
				sides = append(sides, ready(t, r.subjects, r.base))
			}
			ns := []float64{math.Inf(1), math.Inf(1), math.Inf(1)}
			var ours, theirs float64
			take := func(side int, took float64) {
				ns[side] = min(ns[side], took)
				if ours, theirs = ns[0], ns[1]; r.base != "" {
					ours, theirs = ours-ns[2], theirs-ns[2]
				}
			}
			for n := 0; n < 200 || n < 5000 && ours > r.limit*theirs; n++ {
				for i, call := range sides {
					take(i, round(r.calls, call))
				}
			}
			if os.Getenv(asked) != "" {
				fmt.Println(asked, ns[0], ns[1], ns[2])
				return
			}
			for n := 0; n < 3 && ours > r.limit*theirs; n++ {
				for i, took := range elsewhere(t) {
					take(i, took)
				}
			}
			allocations := testing.AllocsPerRun(1000, sides[0])
			if r.base != "" {
				allocations -= testing.AllocsPerRun(1000, sides[2])
			}
			table.Logf("| %s | %.0f | %s | %.0f | %.2f | %.2f | %.0f | %.0f |",
				r.name, ours, r.theirs, theirs, ours/theirs, r.limit, allocations, r.allocations)
			if ours > r.limit*theirs {
				t.Errorf("%.2f times %s; the limit is %.2f", ours/theirs, r.theirs, r.limit)
			}
			if allocations > r.allocations {
				t.Errorf("%.0f allocations; the limit is %.0f", allocations, r.allocations)
			}
		})
	}
}

// asked is set in a process that only measures for another one, and begins the line with its answer.
const asked = "TEST_BEST_ROUNDS"

// elsewhere runs a test of a ratio in a new process, and returns the best round of each side.
func elsewhere(t *testing.T) (ns [3]float64) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	only := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	other := exec.CommandContext(t.Context(), self, "-test.run", only)
	other.Env = append(os.Environ(), asked+"=1")
	out, err := other.CombinedOutput()
	if err == nil {
		_, answer, _ := strings.Cut(string(out), asked)
		_, err = fmt.Sscan(answer, &ns[0], &ns[1], &ns[2])
	}
	if err != nil {
		t.Fatalf("in a new process: %v\n%s", err, out)
	}
	return ns
}

func ready(t *testing.T, subjects []subject, name string) func() {
	t.Helper()
	for _, s := range subjects {
		if s.name == name {
			return s.make(t)
		}
	}
	t.Fatalf("no subject %q", name)
	return nil
}

// round is the time of one call, in nanoseconds, averaged over a short round.
func round(calls int, call func()) float64 {
	start := time.Now()
	for range calls {
		call()
	}
	return float64(time.Since(start).Nanoseconds()) / float64(calls)
}
