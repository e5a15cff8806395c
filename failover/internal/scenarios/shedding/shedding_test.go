package shedding

import (
	"flag"
	"net/http"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/sheddingworlds"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed  = flag.Uint64("seed", 1, "the seed of the first world")
	worldCount = flag.Int("worlds", 6, "the number of worlds for each fault")
)

// In a fleet of smallFleet replicas, each sees many responses. In one of largeFleet, each has only a few
// retries from which to learn.
const smallFleet, largeFleet = 6, 24

var costlyRejections = sheddingworlds.Fault{RejectionCost: 0.25, Spread: sheddingworlds.UsualSpread}

func TestMain(m *testing.M) { testenv.RunInVirtualTime(m) }

func TestRetriesDoNotAmplifyAnOverload(t *testing.T) {
	for _, tc := range []struct {
		name                      string
		fault                     sheddingworlds.Fault
		separateLoad, clusterLoad float64 // at most
		morePoints                float64 // of failed calls than with plain calls, at most
	}{
		{"free rejections", sheddingworlds.Fault{Spread: sheddingworlds.UsualSpread}, 1.45, 1.25, 0},
		{"costly rejections", costlyRejections, 1.3, 1.2, 3},
		{"status 429", sheddingworlds.Fault{RejectionCost: 0.25, Spread: sheddingworlds.UsualSpread, Status: http.StatusTooManyRequests}, 1.3, 1.25, 3},
		{"fail-fast calls", sheddingworlds.Fault{RejectionCost: 0.25, Spread: sheddingworlds.UsualSpread, FailFast: true}, 1.3, 1.2, 8},
		{"a wide latency", sheddingworlds.Fault{RejectionCost: 0.25, Spread: sheddingworlds.WideSpread}, 1.3, 1.2, 3},
	} {
		t.Run(tc.name, func(t *testing.T) {
			testenv.QuickSample(t, tc.fault == costlyRejections)
			plain, separate, cluster := compare(t, tc.fault, smallFleet)
			if separate.Load > tc.separateLoad {
				t.Errorf("separate replicas must send at most %v requests for each call", tc.separateLoad)
			}
			if cluster.Load > tc.clusterLoad {
				t.Errorf("a cluster must send at most %v requests for each call", tc.clusterLoad)
			}
			if max(separate.Failed, cluster.Failed) > plain.Failed+tc.morePoints {
				t.Errorf("at most %v points more calls may fail than with plain calls", tc.morePoints)
			}
		})
	}
}

func TestQuietReplicasDoNotAmplifyAnOverload(t *testing.T) {
	testenv.ThoroughOnly(t)
	plain, separate, cluster := compare(t, costlyRejections, largeFleet)
	if separate.Load > 1.3 || separate.Failed > plain.Failed+5 {
		t.Error("separate replicas must send at most 1.3 requests for each call, and lose at most 5 points more than plain calls")
	}
	if cluster.Load > 1.15 {
		t.Error("a cluster must send at most 1.15 requests for each call")
	}
	if cluster.Failed > plain.Failed+3 {
		t.Error("at most 3 points more calls may fail than with plain calls")
	}
}

func TestRetriesCureRandomFailures(t *testing.T) {
	testenv.ThoroughOnly(t)
	for name, failFast := range map[string]bool{"calls that wait": false, "fail-fast calls": true} {
		t.Run(name, func(t *testing.T) {
			plain, separate, cluster := compare(t, sheddingworlds.Fault{Random: true, Spread: sheddingworlds.WideSpread, FailFast: failFast}, smallFleet)
			if max(separate.Failed, cluster.Failed) > plain.Failed/4 {
				t.Error("retries must save three quarters of the calls that plain calls lose")
			}
		})
	}
}

func TestRetriesCureRandomFailuresAtASlowerServer(t *testing.T) {
	testenv.ThoroughOnly(t)
	fault := sheddingworlds.Fault{Random: true, Served: 0.65, Slowdown: 3, Spread: sheddingworlds.UsualSpread}
	if _, separate, cluster := compare(t, fault, smallFleet); max(separate.Failed, cluster.Failed) > 2.5 {
		t.Error("with 35 % of errors, at most 2.5 % of the calls may fail")
	}
	fault.Served = 0.5
	if _, _, cluster := compare(t, fault, smallFleet); cluster.Settled > 7 {
		t.Errorf("with 50 %% of errors, %.1f %% of a cluster's calls fail after the first ten seconds; want at most 7 %%", cluster.Settled)
	}
}

func TestTheBacklogOfAnOverloadSlowsNoLaterCalls(t *testing.T) {
	testenv.ThoroughOnly(t)
	fault := sheddingworlds.Fault{Utilization: 0.8, Deadline: -1, Spread: sheddingworlds.UsualSpread}
	_, separate, cluster := compare(t, fault, smallFleet)
	for _, r := range []sheddingworlds.Result{separate, cluster} {
		if r.SlowAfter > r.SlowBefore+5 {
			t.Errorf("%.1f %% of the calls are slow ten seconds after the overload, and %.1f %% were before it", r.SlowAfter, r.SlowBefore)
		}
	}
}

// compare returns the mean results of plain calls, separate replicas and a cluster in the same worlds.
func compare(t *testing.T, f sheddingworlds.Fault, replicas int) (plain, separate, cluster sheddingworlds.Result) {
	t.Helper()
	nettest.SkipUnderRace(t)
	sample := sheddingworlds.Sample{Fault: f, FirstSeed: *firstSeed, Worlds: *worldCount}
	nettest.InVirtualTime(t, func(t testing.TB) {
		plain = sample.Mean(t, sheddingworlds.Plain)
		separate = sample.Mean(t, sheddingworlds.Separate(replicas))
	})
	live.InFleet(t, replicas, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		cluster = sample.Mean(t, sheddingworlds.Clustered(members))
	})
	t.Logf("failed calls: plain %.1f %%, separate %.1f %%, cluster %.1f %%; requests for each call: separate %.2f, cluster %.2f",
		plain.Failed, separate.Failed, cluster.Failed, separate.Load, cluster.Load)
	return plain, separate, cluster
}
