package shedding

import (
	"flag"
	"fmt"
	"sync"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed  = flag.Uint64("seed", 1, "the seed of the first world")
	worldCount = flag.Int("worlds", 6, "the number of worlds for each fault")
	fleetSize  = flag.Int("replicas", maxJudgedFleet, "the number of replicas")
)

// maxJudgedFleet is the largest fleet to which the limits of the load apply. In a larger one, each
// replica sees too few responses to notice a queue soon.
const maxJudgedFleet = 6

func TestMain(m *testing.M) { testenv.RunCPUBound(m) }

// usualSpread and wideSpread give latencies whose 95th percentile is 1.4 and 3.7 times their median.
const usualSpread, wideSpread = .2, .8

func TestRetriesDoNotAmplifyAnOverload(t *testing.T) {
	for _, tc := range []struct {
		name string
		fault
		separateLoad, clusterLoad float64 // at most
		morePoints                float64 // of failed calls than with plain calls, at most
	}{
		{"free rejections", fault{spread: usualSpread}, 1.25, 1.2, 0},
		{"costly rejections", fault{rejectionCost: .25, spread: usualSpread}, 1.25, 1.2, 3},
		{"fail-fast calls", fault{rejectionCost: .25, spread: usualSpread, failFast: true}, 1.3, 1.2, 8},
		{"a wide latency", fault{rejectionCost: .25, spread: wideSpread}, 1.3, 1.2, 3},
	} {
		t.Run(tc.name, func(t *testing.T) {
			plain, separate, cluster := compare(t, tc.fault)
			if *fleetSize > maxJudgedFleet {
				return
			}
			if separate.load > tc.separateLoad {
				t.Errorf("separate replicas must send at most %v requests for each call", tc.separateLoad)
			}
			if cluster.load > tc.clusterLoad {
				t.Errorf("a cluster must send at most %v requests for each call", tc.clusterLoad)
			}
			if max(separate.failed, cluster.failed) > plain.failed+tc.morePoints {
				t.Errorf("at most %v points more calls may fail than with plain calls", tc.morePoints)
			}
		})
	}
}

func TestRetriesCureRandomFailures(t *testing.T) {
	for name, f := range map[string]fault{
		"calls that wait": {random: true, spread: wideSpread},
		"fail-fast calls": {random: true, spread: wideSpread, failFast: true},
	} {
		t.Run(name, func(t *testing.T) {
			if plain, separate, cluster := compare(t, f); max(separate.failed, cluster.failed) > plain.failed/4 {
				t.Error("retries must save three quarters of the calls that plain calls lose")
			}
		})
	}
}

// compare returns the mean results of plain calls, separate replicas and a cluster in the same worlds.
func compare(t *testing.T, f fault) (plain, separate, cluster result) {
	t.Helper()
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, func(t testing.TB) {
		plain = mean(t, f, nil)
		separate = mean(t, f, make([]*gossip.Cluster, *fleetSize))
	})
	live.InFleet(t, *fleetSize, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		cluster = mean(t, f, members)
	})
	t.Logf("failed calls: plain %.1f %%, separate %.1f %%, cluster %.1f %%; requests for each call: separate %.2f, cluster %.2f",
		plain.failed, separate.failed, cluster.failed, separate.load, cluster.load)
	return plain, separate, cluster
}

// mean runs the worlds at the same time as different services, so that one cluster serves them all.
func mean(t testing.TB, f fault, members []*gossip.Cluster) (m result) {
	results := make([]result, *worldCount)
	var running sync.WaitGroup
	for i := range results {
		running.Go(func() { results[i] = draw(*firstSeed+uint64(i), f).run(t, fmt.Sprint("service", i), members) })
	}
	running.Wait()
	for _, r := range results {
		m.failed += r.failed / float64(len(results))
		m.load += r.load / float64(len(results))
	}
	return m
}
