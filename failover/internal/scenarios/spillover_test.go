package scenarios

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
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

// The cluster's limit may be meant for a single member. A member that begins to spill over must not
// use it before the cluster can have counted that member too.
func TestSpilloverBeginsAtAnEqualShare(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const (
			members  = 10
			capacity = 200 // An equal share of three quarters is 15 calls a second.
			advised  = 190
		)
		c, s := grouptest.InCluster("primary", "standby")
		c.Endpoints[1].Capacity = capacity
		g := grouptest.New(t, c)
		// spill makes 100 calls a second for 0.5 s, and returns how many of them succeed.
		spill := func() (served int) {
			primary := grouptest.AllRejected
			primary.FleetSize = members
			grouptest.Advise(s, "primary", primary)
			standby := grouptest.Healthy
			standby.Spillover = advised
			grouptest.Advise(s, "standby", standby)
			for range 50 {
				err := g.Do(retry.WithFailFast(t.Context()), func(context.Context, failover.Endpoint) error { return nil })
				if err == nil {
					served++
				}
				time.Sleep(10 * time.Millisecond)
			}
			return served
		}
		for _, step := range []struct {
			name        string
			pause       time.Duration
			least, most int
		}{
			{name: "the first 0.5 s", least: 13, most: 15}, // a burst of 7, and 7.5 at the equal share
			{name: "the next 0.5 s", least: 49, most: 50},
			{name: "the next batch of the outage", pause: 10 * time.Second, least: 50, most: 50},
			{name: "the next outage", pause: time.Minute, least: 13, most: 15},
		} {
			time.Sleep(step.pause)
			if served := spill(); served < step.least || served > step.most {
				t.Errorf("%s: %d of 50 calls spill over, want %d to %d", step.name, served, step.least, step.most)
			}
		}
	})
}
