package scenarios

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
)

// sentOf makes 20 calls through a new breaker, one every 50 ms, and returns how many were sent.
func sentOf(c breaker.Config) (sent int) {
	b := breaker.New("a", c)
	defer b.Close()
	for range 20 {
		_ = b.Do(context.Background(), func(context.Context) error { sent++; return errServer })
		time.Sleep(50 * time.Millisecond)
	}
	return sent
}

// duringOutage runs a test while a fleet calls a server that fails fast.
func duringOutage(t *testing.T, test func(testing.TB, []*gossip.Cluster)) {
	inVirtualFleet(t, 6, func(t testing.TB, members []*gossip.Cluster) {
		l, fault := newFleetLoad(t, members[1:], failover.Config{}), serverFaults["error"]
		l.run(fleetWarmUp)
		l.fault.Store(&fault)
		l.run(2 * time.Second)
		l.pending.Go(func() { l.run(90 * time.Second) })
		test(t, members)
		l.pending.Wait()
	})
}

func TestTolerantBreakerKeepsItsOwnRules(t *testing.T) {
	duringOutage(t, func(t testing.TB, members []*gossip.Cluster) {
		c := breaker.Config{Service: "payments", Cluster: members[0]}
		if sent := sentOf(c); sent > 3 {
			t.Errorf("a breaker with the defaults has sent %d of 20 calls", sent)
		}
		c.ConsecutiveFailures, c.MinRequests = 1_000_000, -1
		if sent := sentOf(c); sent != 20 {
			t.Errorf("a breaker that is set never to open has sent %d of 20 calls", sent)
		}
	})
}

func TestReplicaThatStartsKnowsOfTheOutage(t *testing.T) {
	duringOutage(t, func(t testing.TB, members []*gossip.Cluster) {
		for i := range 20 {
			m := live.Join(t, 1, gossip.Config{Cluster: "fleet", Seeds: []string{members[1].Addr()}})[0]
			if sent := sentOf(breaker.Config{Service: "payments", Cluster: m}); sent > 3 {
				t.Errorf("replica %d has sent %d of its first 20 calls", i, sent)
			}
			if err := errors.Join(m.Leave(context.Background()), m.Close()); err != nil {
				t.Error(err)
			}
			time.Sleep(2 * time.Second)
		}
	})
}
