package outlier_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/balancer/rebalance"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestSlowerPodIsRebalanced checks that a pod that cannot handle its share gets as much as it can
// handle, is not ejected, and gets its full share again once it recovers.
func TestSlowerPodIsRebalanced(t *testing.T) {
	f := newFleet(10, 1000)
	f.run(time.Minute)
	f.pods[3].serves = 60 // of the 100 calls per second that are its share
	f.run(10 * time.Second)
	f.count(3)
	for range 120 {
		f.step()
		f.now += tick
		if f.avoids(3) > 0 {
			t.Fatal("it is avoided")
		}
	}
	if n := f.count(3) / 30; n < 50 || n > 65 {
		t.Errorf("it gets %.0f calls a second, and can take 60", n)
	}
	if w := f.pods[3].waiting; w > 40 {
		t.Errorf("%.0f calls wait there", w)
	}
	f.pods[3] = pod{}
	f.run(30 * time.Second)
	if r := f.t.RebalanceShare(name(3)); r > model.ShareOf(.1) {
		t.Errorf("half a minute after it is well again, it leaves %.2f of its calls to others", r.Float())
	}
}

// TestPollsAreNoLoad checks that pods with long polls do not get fewer calls.
func TestPollsAreNoLoad(t *testing.T) {
	f := newFleet(4, 400)
	f.pods[0].polls = 30
	f.run(time.Minute)
	for i := range f.pods {
		if r := f.t.RebalanceShare(name(i)); r > 0 {
			t.Errorf("pod %d leaves %.2f of its calls to others", i, r.Float())
		}
	}
}

// TestTimeoutsAreNoLoad checks that only fast failures count as load. Attempts that time out have
// been counted while they were in flight.
func TestTimeoutsAreNoLoad(t *testing.T) {
	for slow, relieved := range map[float64]bool{0: true, 5: false} {
		var tier rebalance.Rebalancer
		now := time.Hour
		for range 20 {
			now += tick
			all := []outlier.Endpoint{{Name: name(0), FirstAttempts: 25, OK: 20, Failed: 5, SlowFailed: slow, InFlight: 20}}
			for i := 1; i < 5; i++ {
				all = append(all, outlier.Endpoint{Name: name(i), FirstAttempts: 25, OK: 25, InFlight: 20, HighLatency: true})
			}
			tier.Step(now, all)
		}
		if r := tier.RebalanceShare(name(0)); (r > 0) != relieved {
			t.Errorf("%v of 5 failures are slow: it leaves %.2f of its calls to others", slow, r.Float())
		}
	}
}

// TestLongCallsAreNotRebalanced gives four pods eight calls a second each. One of them has eight
// more calls in flight than the others.
func TestLongCallsAreNotRebalanced(t *testing.T) {
	const rate = 8
	for callSeconds, want := range map[float64]bool{1: true, 3: false} {
		var tier rebalance.Rebalancer
		for elapsed := time.Duration(0); elapsed < 12*time.Second; elapsed += tick {
			calls := rate * tick.Seconds()
			inFlight := rate * min(elapsed.Seconds(), callSeconds)
			var all []outlier.Endpoint
			for i := range 4 {
				all = append(all, outlier.Endpoint{Name: name(i), FirstAttempts: calls, OK: calls, InFlight: inFlight})
			}
			all[0].InFlight += min(elapsed.Seconds(), 8)
			tier.Step(time.Hour+elapsed, all)
		}
		if got := tier.RebalanceShare(name(0)) > 0; got != want {
			t.Errorf("calls of %v s: rebalanced = %v, want %v", callSeconds, got, want)
		}
	}
}
