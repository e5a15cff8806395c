package gossip

import (
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// unreachable is what a breaker knows if only this member cannot reach the endpoint.
type unreachable struct{}

func (unreachable) OwnPath() bool { return true }
func (unreachable) State() string { return "open" }

// TestOwnPathIsReportedBetweenProbes checks that Health keeps listing an unreachable endpoint while
// its calls fail over and only probes remain, but not after all calls have stopped.
func TestOwnPathIsReportedBetweenProbes(t *testing.T) {
	d := bench(t)
	ep := upstream.Resolve(&Cluster{d.c}, "payments").Endpoint("eu")
	ep.Join(unreachable{})
	now := clock.Now()
	told := func() bool {
		d.sample(now)
		d.watcher.observe(now, &d.driverState)
		return slices.Equal(d.c.Health().OwnPaths, []string{"payments/eu"})
	}
	for probe := range 3 {
		ep.CountDemand(0)
		for after := time.Duration(0); after < 10*time.Second; after += tick {
			if !told() {
				t.Fatalf("Health is silent %v after probe %d", after, probe)
			}
			now += tick
		}
	}
	now += time.Minute
	if told() {
		t.Error("Health still tells of an endpoint that nobody has called for a minute")
	}
}
