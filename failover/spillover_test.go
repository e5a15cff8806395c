package failover_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// The replicas want 150 calls a second in all, and the standby can take 40.
func TestCapacityLimitsSpillover(t *testing.T) {
	// The first 5 s can exceed the Capacity, because the members start with full buckets and estimated
	// shares. With twelve members and a hang, their rate is about 34.
	const firstSecondsLimit = 50
	endpoints := []failover.Endpoint{{Name: "primary", Capacity: 2000}, {Name: "standby", Priority: 1, Capacity: 40}}
	for _, n := range []int{1, 3, 12} {
		least, most := 36.0, 40.0
		if n == 1 { // a process without a cluster leaves a quarter to other callers
			least, most = 22, 31
		}
		for _, fault := range []string{"refused", "hang", "503", "error"} {
			t.Run(fmt.Sprint(fault, "/", n), func(t *testing.T) {
				testenv.QuickSample(t, n <= 3 && fault == "503")
				inPairFleet(t, n, &pairFleet{rate: 150 / float64(n), alone: n == 1, spillover: endpoints}, func(t *testing.T, f *pairFleet) {
					f.fail("primary", serverFaults[fault])
					for i, period := range []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second} {
						f.locked(func() { clear(f.requests) })
						time.Sleep(period)
						f.locked(func() {
							rate := float64(f.requests["standby"]) / period.Seconds()
							t.Logf("the standby gets %.1f calls a second", rate)
							if rate > firstSecondsLimit || i > 0 && rate > 40 {
								t.Error("that exceeds its Capacity")
							}
							if i == 2 && (rate < least || rate > most) {
								t.Errorf("want %v to %v", least, most)
							}
						})
					}
					f.fail("primary", func(context.Context) error { return nil })
					time.Sleep(10 * time.Second)
					f.locked(func() { f.lost = nil })
					f.onlyCalls("primary", 5*time.Second)
					f.losesNoCall()
				})
			})
		}
	}
}
