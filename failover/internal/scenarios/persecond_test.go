package scenarios

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
)

// A group shares the budget that its process already has for the service, whatever its Config says.
func TestQueueObeysPerSecondOfSharedBudget(t *testing.T) {
	const perSecond, seconds = 2, 20
	inVirtualFleet(t, 3, func(t testing.TB, members []*gossip.Cluster) {
		newFleetLoad(t, members, failover.Config{Budget: retry.BudgetConfig{PerSecond: perSecond}})
		l := newFleetLoad(t, members, failover.Config{})
		l.run(fleetWarmUp)
		l.fault.Store(new(half(serverFaults["503"])))
		l.run(seconds * time.Second)
		if got := l.retries.Load(); got > perSecond*(seconds+2) {
			t.Errorf("%d retries in %d s under a limit of %d a second", got, seconds, perSecond)
		}
		l.pending.Wait()
	})
}
