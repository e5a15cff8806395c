package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// reference has the results that admission control reached in the model with which it was
// developed: the goodput, and the seconds to recover, or -1 where they were not recorded.
var reference = map[string]struct{ goodput, recovery float64 }{
	"S1":        {.70, 18},
	"S3":        {.78, 8},
	"S6":        {.77, -1},
	"S8":        {.68, 20},
	"S9-closed": {.68, -1},
	"S9-well":   {.72, -1},
	"S11":       {.70, 4},
}

// worse has the known cases in which the goodput of the library's client is more than 0.01 below
// that of clients that never retry, with the largest difference.
var worse = map[string]float64{
	// The network path of one of three members is broken for 60 s. After that the member's breaker
	// may stay open for another 10 s, which costs a third of the calls in up to 10 of 120 s.
	"S10, 3 members": .025,
	// At first, responses that all exceed the timeout look like a stall.
	"S3q, 10 members": .02,
	// The shared breaker closes about 0.4 s after each of the six outages. Simulated calls fail in
	// that time, whereas real ones wait.
	"S5, 10 members": .02,
}

// sizes returns the numbers of members with which to run a scenario.
func sizes(id string) []int {
	_, known := reference[id]
	switch {
	case strings.HasPrefix(id, "S9rc-"):
		return nil // With so few members, the lying tenth is the single liar of S9r.
	case brief():
		return []int{10}
	case id == "S1" || id == "S3" || id == "S11":
		return []int{3, 10} // TestIncidents runs them with 100 members and narrower bounds
	case known || id == "S10":
		return []int{3, 10, 100}
	case strings.HasPrefix(id, "S9r-") || id == "S12" || id == "S13" || id == "S2" || id == "S34":
		return []int{3, 10} // the more members there are, the less a liar can do
	}
	return []int{10}
}

// brief reports whether tests must be quick: slow tests are off, or the race detector, which makes
// tests ten times slower, is on. It would find little here, since a world runs on one goroutine.
func brief() bool { return !testenv.Slow() || testenv.RaceDetector }

// runs runs a scenario with several seeds.
func runs(s Scenario, n int, strategy func(sim.Options) sim.Strategy) (l []Result) {
	seeds := 2
	if brief() || n > 10 {
		seeds = 1
	}
	for seed := range seeds {
		l = append(l, s.Run(Params{N: n, Seed: uint64(seed) + 1, Strategy: strategy(sim.Options{})}))
	}
	return l
}

// TestAll checks that in every scenario the library's client does at least as well as one that
// never retries and, if there is a reference, about as well as that or better. Nothing may trip in
// scenarios without overload, and no liar may trip a healthy endpoint.
func TestAll(t *testing.T) {
	t.Parallel()
	for _, s := range All {
		for _, n := range sizes(s.ID) {
			name := fmt.Sprintf("%s, %d members", s.ID, n)
			t.Run(name, func(t *testing.T) {
				_, known := reference[s.ID]
				testenv.Sample(t, known || slices.Contains([]string{"S4-30b", "S10", "S9r-failures-inflated"}, s.ID))
				testenv.QuickSample(t, s.ID == "S1" || s.ID == "S3")
				t.Parallel()
				l := runs(s, n, sim.Murmuration)
				m, without := Mean(l), Mean(runs(s, n, func(sim.Options) sim.Strategy { return sim.NoRetries() }))
				t.Logf("goodput %.3f, without retries %.3f; recovered in %s, %d trips", m.Goodput, without.Goodput, seconds(m.Recovery), m.Trips)
				if least := without.Goodput - max(.01, worse[name]); m.Goodput < least {
					t.Errorf("goodput %.3f, without retries %.3f", m.Goodput, without.Goodput)
				}
				if ref, ok := reference[s.ID]; ok {
					if m.Goodput < ref.goodput-.02 {
						t.Errorf("goodput %.3f, want %.2f at least, as the reference has it", m.Goodput, ref.goodput)
					}
					if ref.recovery >= 0 && (m.Recovery == nil || *m.Recovery > ref.recovery+3) {
						t.Errorf("recovered in %s, want %.0f at most, as the reference has it", seconds(m.Recovery), ref.recovery)
					}
				}
				for _, r := range l {
					check(t, s.ID, r)
				}
			})
		}
	}
}

// check checks what must hold for every seed.
func check(t *testing.T, id string, r Result) {
	t.Helper()
	if r.Before > 0 {
		t.Errorf("seed %d: throttled %d times before the fault", r.Seed, r.Before)
	}
	if (id == "S7" || id == "S10") && r.Trips > 0 {
		t.Errorf("seed %d: throttled %d times, without an overload", r.Seed, r.Trips)
	}
	if strings.HasPrefix(id, "S9r-") && r.Recovery == nil {
		t.Errorf("seed %d: never recovered", r.Seed)
	}
}

func seconds(recovery *float64) string {
	if recovery == nil {
		return "never"
	}
	return fmt.Sprintf("%.1f s", *recovery)
}

// few returns the sizes to run a test with: all of them, or the first half if tests must be quick.
func few(sizes ...int) []int {
	if brief() {
		return sizes[:(len(sizes)+1)/2]
	}
	return sizes
}
