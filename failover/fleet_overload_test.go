package failover_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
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
	var server serialServer
	healthy := *server.taking(work)
	halved := *server.taking(2 * work)
	send := func(ctx context.Context) error {
		if age := time.Since(onset); 0 <= age && age < overload {
			return halved(ctx)
		}
		return healthy(ctx)
	}
	return countLost(clients, send, random, fleetWarmUp+overload+10*time.Second)
}

// Each of the five replicas is busy enough to follow its own concurrency limit instead of the admit
// ratio. One overload varies too much to be judged, so the test sums several.
func TestClusterSavesCallsAtHalfCapacity(t *testing.T) {
	testenv.ThoroughOnly(t)
	const overloads = 24
	inVirtualFleet(t, 5, func(t testing.TB, members []*gossip.Cluster) {
		cluster := meanLoss(t, members, groupClient(failover.Config{}), overloads, lostAtHalfCapacity)
		separate := meanLoss(t, make([]*gossip.Cluster, len(members)), groupClient(failover.Config{}), overloads, lostAtHalfCapacity)
		t.Logf("a cluster loses %.0f calls per overload, and separate replicas %.0f", cluster, separate)
		if cluster > 0.7*separate {
			t.Error("the cluster does not save 30 % of the calls that separate replicas lose")
		}
	})
}
