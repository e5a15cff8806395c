package scenarios

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// lostInHealthyZone lets zone a hang while zone b has spare capacity for under half of a's calls.
// It returns how many calls of b's own members fail. No call may wait. cutOff is the number of a's
// members that cannot reach it from the start.
func lostInHealthyZone(t testing.TB, members []*gossip.Cluster, cutOff int, seed uint64) int64 {
	const (
		membersInB = 5
		rate       = 11 // calls per second of each member
		capacity   = 100
		onset      = 7 * time.Second
		end        = onset + 3*time.Second
	)
	start := time.Now()
	b := testbed.Queue{Capacity: capacity, StateAt: func(time.Duration) testbed.State { return testbed.State{Share: 1} }}
	b.Begin(start)
	send := func(ctx context.Context, member int, e failover.Endpoint) error {
		if e.Zone == "b" {
			return b.Handle(ctx, "")
		}
		if member < membersInB+cutOff {
			return testbed.Sleep(ctx, time.Hour)
		}
		if time.Since(start) < onset {
			return testbed.Sleep(ctx, 10*time.Millisecond)
		}
		return testbed.Sleep(ctx, time.Hour)
	}
	ctx := retry.WithFailFast(t.Context())
	var lost atomic.Int64
	var drivers sync.WaitGroup
	for i, member := range members {
		zone := "a"
		if i < membersInB {
			zone = "b"
		}
		g, err := failover.New(fmt.Sprint("service", seed), failover.Config{
			Cluster:   member,
			Zone:      zone,
			Endpoints: []failover.Endpoint{{Name: "a", Zone: "a"}, {Name: "b", Zone: "b", Capacity: capacity}},
			Retry:     retry.Policy{AttemptTimeout: time.Second},
		})
		if err != nil {
			t.Fatal(err)
		}
		drivers.Go(func() {
			testbed.Drive(ctx, start, testbed.Arrivals(seed, i, rate, end), func(int) {
				err := g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error { return send(ctx, i, e) })
				if err != nil && zone == "b" {
					lost.Add(1)
				}
			})
			_ = g.Close()
		})
	}
	drivers.Wait()
	return lost.Load()
}

// All members of a zone begin to spill over within a few ticks, but the first reports show only one
// or two of them. A limit that is meant for those must not let the others flood the healthy zone.
func TestOnsetOfSpilloverSparesTheHealthyZone(t *testing.T) {
	testenv.ThoroughOnly(t)
	const outages = 16
	for _, tc := range []struct {
		cutOff  int
		maxLost float64 // calls per outage
	}{
		{cutOff: 0, maxLost: 2},
		{cutOff: 3, maxLost: 6}, // Zone b is at 88 % of its capacity before the outage.
	} {
		t.Run(fmt.Sprint(tc.cutOff, " members spill over already"), func(t *testing.T) {
			inVirtualFleet(t, 16, func(t testing.TB, members []*gossip.Cluster) {
				var lost int64
				for seed := range uint64(outages) {
					lost += lostInHealthyZone(t, members, tc.cutOff, seed)
				}
				mean := float64(lost) / outages
				t.Logf("the healthy zone's own members lose %.1f calls per outage", mean)
				if mean > tc.maxLost {
					t.Errorf("want at most %.1f", tc.maxLost)
				}
			})
		})
	}
}
