package scenarios

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// lostAtHalfCapacity makes Poisson calls to a server that is 70 % busy and loses half of its capacity
// for 30 s. It returns how many calls fail.
func lostAtHalfCapacity(clients []replicaClient, seed uint64) int64 {
	const (
		work     = 35 * time.Millisecond
		overload = 30 * time.Second
	)
	random := rand.New(rand.NewPCG(7, seed))
	onset := time.Now().Add(fleetWarmUp)
	var server calltest.FIFOServer
	healthy := *taking(&server, work)
	halved := *taking(&server, 2*work)
	send := func(ctx context.Context) error {
		if age := time.Since(onset); 0 <= age && age < overload {
			return halved(ctx)
		}
		return healthy(ctx)
	}
	return countLost(clients, send, random, fleetWarmUp+overload+10*time.Second)
}

// keepTryingClient wraps a breaker in retry.Do. Its attempts wait for a slot within their timeout.
func keepTryingClient(t testing.TB, service string, member *gossip.Cluster) replicaClient {
	b := breaker.New("a", breaker.Config{Service: service, Cluster: member})
	t.Cleanup(b.Close)
	p := retry.Policy{KeepTrying: true, AttemptTimeout: time.Second, Budget: retry.NewBudget(retry.BudgetConfig{Service: service, Cluster: member})}
	return func(ctx context.Context, send func(context.Context) error) error {
		return retry.Do(ctx, p, func(ctx context.Context) error { return b.Do(ctx, send) })
	}
}

// lossesOfFleets returns the calls that the replicas lose in a fault, in a cluster and without one.
// Single runs vary too much to be judged, so each figure is a mean.
func lossesOfFleets(t *testing.T, replicas int, client clientFactory, runs uint64, run faultRun) (cluster, separate float64) {
	inVirtualFleet(t, replicas, func(t testing.TB, members []*gossip.Cluster) {
		cluster = meanLoss(t, members, client, runs, run)
		separate = meanLoss(t, make([]*gossip.Cluster, len(members)), client, runs, run)
	})
	t.Logf("a cluster loses %.0f calls, and separate replicas %.0f", cluster, separate)
	return cluster, separate
}

// Each replica is busy enough to follow its own concurrency limit instead of the admit ratio.
func TestClusterIsNoWorseAtHalfCapacity(t *testing.T) {
	testenv.ThoroughOnly(t)
	const noise = 0.2 // as a share of the lost calls
	for _, test := range []struct {
		name   string
		client clientFactory
		runs   uint64
	}{
		{"group", groupClient(failover.Config{}), 48},
		{"KeepTrying", keepTryingClient, 32},
	} {
		t.Run(test.name, func(t *testing.T) {
			cluster, separate := lossesOfFleets(t, 5, test.client, test.runs, lostAtHalfCapacity)
			if cluster > (1+noise)*separate {
				t.Error("the cluster loses more calls than separate replicas")
			}
		})
	}
}

// The shared breaker opens and closes repeatedly in this overload. If each replica raised its concurrency
// limit whenever it closes, their calls would fill the server's queue again.
func TestQuietClusterIsNoWorseAtHalfCapacity(t *testing.T) {
	testenv.ThoroughOnly(t)
	cluster, separate := lossesOfFleets(t, 20, keepTryingClient, 12, lostAtHalfCapacity)
	if cluster > separate {
		t.Error("the cluster loses more calls than separate replicas")
	}
}

const slowdown = time.Minute

// slowServer has no queue. Its latency is log-normal, and the mean rises within 10 s.
type slowServer struct {
	mean  time.Duration // after the rise
	sigma float64
}

// lost makes Poisson calls to the server, and returns how many fail.
func (s slowServer) lost(clients []replicaClient, seed uint64) int64 {
	const (
		usual = 50 * time.Millisecond
		ramp  = 10 * time.Second
	)
	var mu sync.Mutex
	latencies := rand.New(rand.NewPCG(8, seed))
	onset := time.Now().Add(fleetWarmUp)
	send := func(ctx context.Context) error {
		progress := min(max(time.Since(onset).Seconds()/ramp.Seconds(), 0), 1)
		mean := float64(usual) + progress*float64(s.mean-usual)
		mu.Lock()
		factor := math.Exp(s.sigma*latencies.NormFloat64() - s.sigma*s.sigma/2)
		mu.Unlock()
		return testbed.Sleep(ctx, time.Duration(mean*factor))
	}
	return countLost(clients, send, rand.New(rand.NewPCG(7, seed)), fleetWarmUp+slowdown)
}

// A gradual slowdown looks like an overload, but a lower concurrency limit would only lose calls.
func TestClusterDoesNotStarveASlowServer(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, test := range []struct {
		name     string
		replicas int
		server   slowServer
	}{
		{"timeouts in the tail", 5, slowServer{mean: 700 * time.Millisecond, sigma: 0.3}},
		{"latency near the timeout", 5, slowServer{mean: 900 * time.Millisecond, sigma: 0.1}},
		{"replicas that follow the admit ratio", 15, slowServer{mean: 800 * time.Millisecond, sigma: 0.5}},
	} {
		t.Run(test.name, func(t *testing.T) {
			cluster, separate := lossesOfFleets(t, test.replicas, groupClient(failover.Config{}), 24, test.server.lost)
			calls := quietFleetRate * slowdown.Seconds()
			if cluster-separate > 0.03*calls {
				t.Errorf("the cluster loses over 3 %% more of the %.0f calls than separate replicas", calls)
			}
		})
	}
}
