package slowserver

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed  = flag.Uint64("seed", 1, "the seed of the first world")
	worldCount = flag.Int("worlds", 0, "the number of worlds of each test; by default a small sample")
	only       = flag.String("only", "", "a regular expression for the descriptions of the worlds to run")
)

func TestMain(m *testing.M) { testenv.RunInVirtualTime(m) }

// worldsPerFleet is how many worlds run as services of one fleet, because forming a cluster takes longer
// than a world.
const worldsPerFleet = 32

// The limits apply to the mean of all worlds, unless -only has selected some.
const (
	maxFailedPercent  = 3
	minGoodputPercent = 91
)

// allowance returns by how many points the mean of a sample may miss its limit. That is about three
// standard errors, because single worlds vary widely.
func allowance(worlds int) float64 { return 24 / math.Sqrt(float64(worlds)) }

func TestSlowerServers(t *testing.T) {
	worlds := drawWorlds(t, slowdowns, 16)
	for _, w := range worlds {
		if plain := w.plain(); plain.failed > 0 {
			t.Fatalf("plain calls lose %d calls in %v", plain.failed, w)
		}
	}
	inBothLayouts(t, worlds, func(t *testing.T, results []tally) {
		failed := means{}
		for i, w := range worlds {
			failed.add(results[i].percentFailed(), "all", fmt.Sprint("change ", w.change), fmt.Sprint("fill ", w.fill), fmt.Sprint("replicas ", w.replicas))
			if results[i].failed > 0 {
				t.Logf("%4.1f %% of %d calls fail in %v", results[i].percentFailed(), results[i].calls, w)
			}
		}
		failed.log(t, "failed calls")
		if limit := maxFailedPercent + allowance(len(worlds)); *only == "" && failed.of("all") > limit {
			t.Errorf("%.1f %% of the calls fail, want at most %.1f %%", failed.of("all"), limit)
		}
	})
}

func TestFullServers(t *testing.T) {
	testenv.QuickSample(t, *worldCount > 0)
	worlds := drawWorlds(t, overloads, 6)
	inBothLayouts(t, worlds, func(t *testing.T, results []tally) {
		used := means{}
		for i, w := range worlds {
			ours, plain := w.goodput(results[i]), w.goodput(w.plain())
			used.add(ours, "all", fmt.Sprint("change ", w.change), fmt.Sprint("load ", w.load), fmt.Sprint("replicas ", w.replicas))
			used.add(plain, "plain calls")
			t.Logf("successful calls use %3.0f %% of the capacity, and plain ones %3.0f %%, in %v", ours, plain, w)
		}
		used.log(t, "capacity used by successful calls")
		if limit := minGoodputPercent - allowance(len(worlds)); *only == "" && used.of("all") < limit {
			t.Errorf("successful calls use %.1f %% of the capacity, want at least %.1f %%", used.of("all"), limit)
		}
	})
}

// With a long deadline, calls wait for seconds before they are sent. A trial that gave them its slots
// would make them time out in the longer queue, and waste the server's work for a whole round trip.
func TestATrialWastesNoWorkOfAFullServer(t *testing.T) {
	for _, deadline := range []time.Duration{10 * time.Second, 20 * time.Second} {
		used := means{}
		for seed := range uint64(5) {
			w := world{
				seed: seed + 1, change: capacityStep, replicas: 1, pods: 1, entry: "Do", rate: 25, deadline: deadline,
				workers: 2, work: 50 * time.Millisecond, spread: 0.15, load: 2.4,
			}
			nettest.InVirtualTime(t, func(t testing.TB) { used.add(w.goodput(w.run(t, make([]*gossip.Cluster, 1))), "all") })
		}
		if got := used.of("all"); got < 95 {
			t.Errorf("with a deadline of %v, successful calls use %.0f %% of the capacity; want at least 95 %%", deadline, got)
		}
	}
}

// goodput returns the successful calls as a percentage of those that the server could have served.
func (w world) goodput(result tally) float64 {
	return 100 * float64(result.calls-result.failed) / min(w.capacity(), float64(result.calls))
}

// drawWorlds returns the worlds that the flags select. sample is their number by default.
func drawWorlds(t *testing.T, changes []change, sample int) (worlds []world) {
	t.Helper()
	selects, err := regexp.Compile(*only)
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(cmp.Or(*worldCount, sample)) {
		if w := draw(*firstSeed+i, changes); selects.MatchString(w.String()) {
			worlds = append(worlds, w)
		}
	}
	return worlds
}

// inBothLayouts runs the worlds with separate replicas and in a cluster, and lets judge check the results
// of each layout, which are in the order of the worlds.
func inBothLayouts(t *testing.T, worlds []world, judge func(*testing.T, []tally)) {
	t.Helper()
	bySize := map[int][]int{}
	for i, w := range worlds {
		bySize[w.replicas] = append(bySize[w.replicas], i)
	}
	for _, layout := range []string{"separate", "cluster"} {
		t.Run(layout, func(t *testing.T) {
			nettest.SkipUnderRace(t)
			testenv.QuickSample(t, layout == "separate" || *worldCount > 0)
			results := make([]tally, len(worlds))
			for _, size := range slices.Sorted(maps.Keys(bySize)) {
				for chunk := range slices.Chunk(bySize[size], worldsPerFleet) {
					nettest.InVirtualTime(t, func(t testing.TB) {
						members := make([]*gossip.Cluster, size)
						if layout == "cluster" {
							members = live.Form(t, size, gossip.Config{Cluster: "fleet"})
						}
						var running sync.WaitGroup
						for _, i := range chunk {
							running.Go(func() { results[i] = worlds[i].run(t, members) })
						}
						running.Wait()
					})
				}
			}
			judge(t, results)
		})
	}
}

// means collects a percentage of each world by groups of worlds, in which each has the same weight.
type means map[string][]float64

func (m means) add(percent float64, groups ...string) {
	for _, group := range groups {
		m[group] = append(m[group], percent)
	}
}

func (m means) of(group string) (mean float64) {
	for _, percent := range m[group] {
		mean += percent / float64(len(m[group]))
	}
	return mean
}

func (m means) log(t *testing.T, what string) {
	t.Helper()
	for _, group := range slices.Sorted(maps.Keys(m)) {
		t.Logf("%s, %s: %.1f %% (%d worlds, from %.0f to %.0f %%)", what, group, m.of(group), len(m[group]), slices.Min(m[group]), slices.Max(m[group]))
	}
}
