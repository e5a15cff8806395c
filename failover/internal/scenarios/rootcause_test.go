package scenarios

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// In a large fleet only some replicas announce a fault that all have. Any of them announces one that
// only it has.
func TestRootCausesInALargeFleet(t *testing.T) {
	const replicas = 40
	live.InFleet(t, replicas, gossip.Config{Cluster: "shop", Program: "web"}, func(t testing.TB, members []*gossip.Cluster) {
		slices.SortFunc(members, func(a, b *gossip.Cluster) int { return strings.Compare(a.Health().Name, b.Health().Name) })
		var down, lastIsCutOff atomic.Bool
		ctx, stop := context.WithCancel(t.Context())
		var callers sync.WaitGroup
		defer callers.Wait()
		defer stop()
		for i, m := range members {
			g, err := failover.New("db", failover.Config{Cluster: m, Endpoints: grouptest.Named("only"), Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = g.Close() })
			serve := func(ctx context.Context, _ failover.Endpoint) error {
				switch {
				case down.Load():
					return grouptest.ErrDown
				case i == replicas-1 && lastIsCutOff.Load():
					return testbed.Sleep(ctx, time.Hour)
				}
				return testbed.Sleep(ctx, 10*time.Millisecond)
			}
			callers.Go(func() {
				for testbed.Sleep(ctx, 500*time.Millisecond) == nil {
					callers.Go(func() {
						ctx, cancel := context.WithTimeout(ctx, time.Second)
						defer cancel()
						_ = g.Do(ctx, serve)
					})
				}
			})
		}
		after := func(d time.Duration) []gossip.RootCause {
			time.Sleep(d)
			return members[0].Health().RootCauses
		}
		if all := after(10 * time.Second); all != nil {
			t.Errorf("a healthy fleet has the root causes %+v", all)
		}
		lastIsCutOff.Store(true)
		if all := after(15 * time.Second); len(all) != 1 || all[0].Kind != failover.CulpritNetworkPath || all[0].Member != members[replicas-1].Health().Name {
			t.Errorf("with one replica cut off, the root causes are %+v", all)
		}
		lastIsCutOff.Store(false)
		if all := after(20 * time.Second); all != nil {
			t.Errorf("afterwards the root causes are %+v", all)
		}
		down.Store(true)
		// The second wave of 16 may begin before it has heard of the whole first one.
		if all := after(15 * time.Second); len(all) != 1 || all[0].Kind != failover.CulpritService || all[0].Members < 16 || all[0].Members > 32 {
			t.Errorf("in an outage the root causes are %+v", all)
		}
	})
}
