package quota_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestCallsThatCostSeveralSlotsTakeTurns keeps calls queued at each member of a fleet.
func TestCallsThatCostSeveralSlotsTakeTurns(t *testing.T) {
	const short, long = 200 * time.Millisecond, 3 * time.Second
	for name, tc := range map[string]struct {
		limit   float64
		costs   [][]int // of each member's workers
		hold    time.Duration
		minBusy float64 // the mean number of slots in use
	}{
		"one slot":            {1, [][]int{{1, 1}, {1, 1}}, short, 0.5},
		"two members":         {4, [][]int{{3, 3}, {3, 3}}, short, 2},
		"ten members":         {17, [][]int{{3, 3}, {3, 3}, {3, 3}, {3, 3}, {3, 3}, {3, 3}, {3, 3}, {3, 3}, {3, 3}, {3, 3}}, short, 11},
		"beside cheap calls":  {4, [][]int{{3, 3}, {1, 1, 1, 1}, {1, 1, 1, 1}}, short, 2},
		"beside long calls":   {4, [][]int{{4, 4}, {1, 1, 1, 1}, {1, 1, 1, 1}}, long, 2},
		"rare among cheap":    {4, [][]int{{1, 1, 1, 1, 4}, {1, 1, 1, 1, 4}}, short, 2},
		"more than the limit": {4, [][]int{{5, 5}, {5, 5}}, short, 2},
	} {
		t.Run(name, func(t *testing.T) {
			live.InFleet(t, len(tc.costs), gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
				duration := 50 * tc.hold
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(duration, cancel)
				var used atomic.Int64
				var all sync.WaitGroup
				for i, costs := range tc.costs {
					l, err := quota.New("api", quota.Config{Cluster: members[i], Limit: quota.Limit{Count: tc.limit}})
					if err != nil {
						t.Fatal(err)
					}
					defer l.Close()
					for _, cost := range costs {
						all.Go(func() {
							calls := 0
							for ; l.WaitN(ctx, cost) == nil; calls++ {
								time.Sleep(tc.hold)
								l.ReleaseN(cost)
							}
							used.Add(int64(calls * cost))
							if calls < 2 {
								t.Errorf("a worker of member %d has made %d calls of cost %d", i, calls, cost)
							}
						})
					}
				}
				all.Wait()
				busy := float64(used.Load()) * tc.hold.Seconds() / duration.Seconds()
				if busy < tc.minBusy {
					t.Errorf("want at least %v busy slots", tc.minBusy)
				}
				t.Logf("%.1f of %v slots are busy", busy, tc.limit)
			})
		})
	}
}
