package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// These tests count the calls that a cluster loses in a short outage, and compare them with those of
// the same replicas without gossip.

const (
	shortOutage    = 3 * time.Second
	quietFleetRate = 20 // calls a second of all replicas together
)

// replicaClient makes one call, whose attempts run send.
type replicaClient func(ctx context.Context, send func(context.Context) error) error

// clientFactory creates the client of one replica. member is nil for a replica without gossip.
type clientFactory func(t testing.TB, service string, member *gossip.Cluster) replicaClient

func groupClient(c failover.Config) clientFactory {
	return func(t testing.TB, service string, member *gossip.Cluster) replicaClient {
		c.Cluster, c.Endpoints, c.Retry.AttemptTimeout = member, []failover.Endpoint{{Name: "a"}}, time.Second
		g, err := failover.New(service, c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		return func(ctx context.Context, send func(context.Context) error) error {
			return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return send(ctx) })
		}
	}
}

func retryClient(_ testing.TB, service string, member *gossip.Cluster) replicaClient {
	p := retry.Policy{AttemptTimeout: time.Second, Budget: retry.NewBudget(retry.BudgetConfig{Service: service, Cluster: member})}
	return func(ctx context.Context, send func(context.Context) error) error { return retry.Do(ctx, p, send) }
}

func breakerClient(t testing.TB, service string, member *gossip.Cluster) replicaClient {
	b := breaker.New("a", breaker.Config{Service: service, Cluster: member, AttemptTimeout: time.Second})
	t.Cleanup(func() { b.Close() })
	return func(ctx context.Context, send func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return b.Do(ctx, send)
	}
}

// faultRun makes calls through the clients of a fleet during one fault, and returns how many fail.
type faultRun func(clients []replicaClient, seed uint64) int64

// shortOutageOf returns the run of a short outage with one of the serverFaults.
func shortOutageOf(fault string) faultRun {
	return func(clients []replicaClient, seed uint64) int64 { return lostCalls(clients, serverFaults[fault], seed) }
}

// lostCalls makes Poisson calls before, during and after a short outage, and returns how many fail.
func lostCalls(clients []replicaClient, fault func(context.Context) error, seed uint64) int64 {
	random := rand.New(rand.NewPCG(7, seed))
	onset := time.Now().Add(fleetWarmUp + time.Duration(random.Int64N(int64(time.Second))))
	send := func(ctx context.Context) error {
		time.Sleep(30 * time.Millisecond)
		if age := time.Since(onset); 0 <= age && age < shortOutage {
			return fault(ctx)
		}
		return nil
	}
	return countLost(clients, send, random, time.Until(onset)+3*shortOutage)
}

// countLost makes Poisson calls through random clients for d, and returns how many fail.
func countLost(clients []replicaClient, send func(context.Context) error, random *rand.Rand, d time.Duration) int64 {
	var lost atomic.Int64
	var calls sync.WaitGroup
	for range arrival.Poisson(context.Background(), random.ExpFloat64, quietFleetRate, d) {
		client := clients[random.IntN(len(clients))]
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			if client(ctx, send) != nil {
				lost.Add(1)
			}
		})
	}
	calls.Wait()
	return lost.Load()
}

// meanLoss returns the calls lost per run. Each run has a service and a seed of its own.
func meanLoss(t testing.TB, members []*gossip.Cluster, newClient clientFactory, n uint64, run faultRun) float64 {
	var lost atomic.Int64
	var runs sync.WaitGroup
	for seed := range n {
		var clients []replicaClient
		for _, m := range members {
			clients = append(clients, newClient(t, fmt.Sprint("service", seed), m))
		}
		runs.Go(func() { lost.Add(run(clients, seed)) })
	}
	runs.Wait()
	return float64(lost.Load()) / float64(n)
}

func TestClusterAgainstSeparateReplicas(t *testing.T) {
	// A call that cannot wait is rejected until the fleet's next probe has succeeded and the verdict
	// has arrived. That may cost the calls of up to one second.
	const recoveryCost = quietFleetRate
	waits, threeAttempts := groupClient(failover.Config{}), groupClient(failover.Config{Retry: retry.Policy{MaxAttempts: 3}})
	outages := uint64(8)
	if testenv.Slow() {
		outages = 48
	}
	table := "| client | fault | cluster | no cluster |\n|---|---|--:|--:|"
	defer func() { t.Log(table) }()
	for _, test := range []struct {
		name, fault string
		client      clientFactory
		maxExcess   float64 // calls per outage that the cluster may lose in addition
	}{
		{"group", "503", waits, 1},
		{"group", "error", waits, 0},
		{"group", "hang", waits, 1},
		{"retry.Do", "error", retryClient, 2},
		{"retry.Do", "hang", retryClient, -quietFleetRate},
		{"MaxAttempts", "error", threeAttempts, recoveryCost},
		{"MaxAttempts", "hang", threeAttempts, recoveryCost},
		{"breaker", "error", breakerClient, recoveryCost},
		{"breaker", "hang", breakerClient, recoveryCost},
	} {
		t.Run(test.name+"/"+test.fault, func(t *testing.T) {
			testenv.QuickSample(t, test.name == "group" && test.fault == "hang")
			inVirtualFleet(t, 5, func(t testing.TB, members []*gossip.Cluster) {
				cluster := meanLoss(t, members, test.client, outages, shortOutageOf(test.fault))
				separate := meanLoss(t, make([]*gossip.Cluster, len(members)), test.client, outages, shortOutageOf(test.fault))
				table += fmt.Sprintf("\n| %s | %s | %.1f | %.1f |", test.name, test.fault, cluster, separate)
				if cluster > separate+test.maxExcess {
					t.Errorf("the cluster loses %.1f calls per outage, want at most %.1f", cluster, separate+test.maxExcess)
				}
			})
		})
	}
}
