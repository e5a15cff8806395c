package scenarios

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// An endpoint normally takes almost half of the timeout, and some requests never finish in time. The
// server works on each of their attempts, so retrying them all would overload it.
func TestClusterSuppressesRepeatedTimeoutsAtASlowEndpoint(t *testing.T) {
	testenv.ThoroughOnly(t)
	const (
		rate           = 40
		expensiveShare = 0.15
		maxAttempts    = 2.0 // per expensive call, on average; without suppression there are over four
	)
	ordinary := func(ctx context.Context) error { return testbed.Sleep(ctx, 480*time.Millisecond) }
	var expensiveCalls, attempts atomic.Int64
	inVirtualFleet(t, 3, func(t testing.TB, members []*gossip.Cluster) {
		var clients []replicaClient
		for _, m := range members {
			clients = append(clients, groupClient(failover.Config{})(t, "reports", m))
		}
		random := rand.New(rand.NewPCG(7, 1))
		onset := time.Now().Add(30 * time.Second)
		var calls sync.WaitGroup
		for range arrival.Poisson(context.Background(), random.ExpFloat64, rate, 90*time.Second) {
			client := clients[random.IntN(len(clients))]
			send := ordinary
			if random.Float64() < expensiveShare && time.Now().After(onset) {
				expensiveCalls.Add(1)
				send = func(ctx context.Context) error {
					attempts.Add(1)
					return testbed.Sleep(ctx, time.Minute)
				}
			}
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
				defer cancel()
				_ = client(ctx, send) // Only the attempts matter.
			})
		}
		calls.Wait()
	})
	mean := float64(attempts.Load()) / float64(expensiveCalls.Load())
	t.Logf("an expensive call makes %.2f attempts", mean)
	if mean > maxAttempts {
		t.Errorf("want at most %.1f", maxAttempts)
	}
}
