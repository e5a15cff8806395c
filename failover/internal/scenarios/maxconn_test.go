package scenarios

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// A maxconnIncident is a fault of 20 s at a server whose callers share a concurrency quota of 5.
type maxconnIncident struct {
	workers        int
	capacity, rate float64 // requests and calls per second
	maxQueued      int
	fault          testbed.State

	deadline, attemptTimeout time.Duration
}

const (
	maxconnOnset = 6 * time.Second
	maxconnEnd   = maxconnOnset + 20*time.Second
)

// server returns a handler that gives each request to the worker that is idle first.
func (in maxconnIncident) server(start time.Time) func(context.Context, failover.Endpoint) error {
	workers := make([]*testbed.Queue, in.workers)
	for i := range workers {
		workers[i] = &testbed.Queue{
			Capacity: in.capacity / float64(in.workers), MaxQueued: in.maxQueued, NoHistory: true,
			StateAt: func(at time.Duration) testbed.State {
				if at >= maxconnOnset && at < maxconnEnd {
					return in.fault
				}
				return testbed.State{Share: 1}
			},
		}
	}
	var mu sync.Mutex
	idleAt := make([]time.Duration, in.workers)
	return func(ctx context.Context, _ failover.Endpoint) error {
		mu.Lock()
		i := slices.Index(idleAt, slices.Min(idleAt))
		due, err := workers[i].Enqueue(time.Since(start))
		idleAt[i] = max(idleAt[i], due)
		mu.Unlock()
		if err != nil {
			return err
		}
		return testbed.Sleep(ctx, due-time.Since(start))
	}
}

// run returns the percentage of calls that fail, from the onset until 6 s after the fault.
func (in maxconnIncident) run(t *testing.T, size int, seed uint64) (percent float64) {
	live.InFleet(t, size, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		var groups []*failover.Group
		for _, m := range members {
			slots, err := quota.New("orders/maxconn", quota.Config{Cluster: m, Limit: quota.Limit{Count: 5}})
			if err != nil {
				t.Fatal(err)
			}
			defer slots.Close()
			g, err := failover.New("orders", failover.Config{
				Cluster: m, Endpoints: []failover.Endpoint{{Name: "server"}},
				Quotas: []*quota.Limiter{slots}, Retry: retry.Policy{AttemptTimeout: in.attemptTimeout},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			groups = append(groups, g)
		}
		start := time.Now()
		serve := in.server(start)
		times := testbed.Arrivals(seed, 0, in.rate, maxconnEnd+6*time.Second)
		before, _ := slices.BinarySearch(times, maxconnOnset)
		var failed atomic.Int64
		testbed.Drive(t.Context(), start, times, func(i int) {
			ctx, cancel := context.WithTimeout(t.Context(), in.deadline)
			defer cancel()
			if err := groups[random.Uint64()%uint64(size)].Do(ctx, serve); err != nil && i >= before {
				failed.Add(1)
			}
		})
		percent = 100 * float64(failed.Load()) / float64(len(times)-before)
	})
	return percent
}

// TestFleetSharesSlotsLikeOneQueue compares a fleet with one process that has the same quota and
// makes the same calls.
func TestFleetSharesSlotsLikeOneQueue(t *testing.T) {
	slower := maxconnIncident{workers: 1, capacity: 200, rate: 160, maxQueued: 10, fault: testbed.State{Share: 0.5}, deadline: 6 * time.Second}
	hang := maxconnIncident{workers: 4, capacity: 80, rate: 60, deadline: 10 * time.Second}
	timeout := hang
	timeout.attemptTimeout = time.Second
	// The calls of the hang's first half cannot succeed. They are about 40 % of all.
	for name, tc := range map[string]struct {
		maxconnIncident
		maxExcess, maxFailed float64 // in percent of the calls
	}{
		"slower":  {slower, 4, 15},
		"hang":    {hang, 7, 52},
		"timeout": {timeout, 7, 52},
	} {
		for _, size := range []int{10, 30} {
			t.Run(fmt.Sprintf("%s/%d", name, size), func(t *testing.T) {
				testenv.QuickSample(t, name == "hang" && size == 10)
				testenv.Sample(t, size == 10)
				var seed uint64
				virtualtime.Test(t, func(*testing.T) { seed = random.Uint64() })
				central, fleet := tc.run(t, 1, seed), tc.run(t, size, seed)
				if limit := min(central+tc.maxExcess, tc.maxFailed); fleet > limit {
					t.Errorf("want at most %.1f %% of failed calls", limit)
				}
				t.Logf("%.1f %% of the calls fail, and %.1f %% in one queue", fleet, central)
			})
		}
	}
}
