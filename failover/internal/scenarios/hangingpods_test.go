package scenarios

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestMostPodsHang has two of three pods hang for 20 s. The third serves calls one at a time, and
// can only just take all of them. Its Capacity is not configured. A cluster of three replicas must
// do no worse than the same replicas standalone.
func TestMostPodsHang(t *testing.T) {
	testenv.ThoroughOnly(t)
	nettest.SkipUnderRace(t)
	for _, gap := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond} {
		t.Run(fmt.Sprintf("a call every %v", gap), func(t *testing.T) {
			testenv.Sample(t, gap < 500*time.Millisecond)
			t.Parallel()
			var alone, together float64
			runs := int(gap/(50*time.Millisecond)) + 1 // for over a thousand calls: in a hundred, chance decides
			for range runs {
				virtualtime.Test(t, func(t *testing.T) { alone += whileMostHang(t, false, gap) / float64(runs) })
				virtualtime.Test(t, func(t *testing.T) { together += whileMostHang(t, true, gap) / float64(runs) })
			}
			t.Logf("%.3f of the calls succeed alone, %.3f in a cluster", alone, together)
			if together < alone-.03 || alone < .95 {
				t.Errorf("%.3f of the calls succeed alone, %.3f in a cluster", alone, together)
			}
		})
	}
}

func whileMostHang(t *testing.T, cluster bool, gap time.Duration) float64 {
	ctx := network.With(t.Context(), nettest.NewVirtual(1).Open)
	defer time.Sleep(time.Minute) // memberlist's goroutines end when they time out
	var groups []*failover.Group
	for i := range 3 {
		cfg := failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b"}, {Name: "c"}}, Retry: retry.Policy{AttemptTimeout: time.Second}}
		if cluster {
			m, err := gossip.Join(ctx, gossip.Config{
				Cluster: "shop", Bind: fmt.Sprintf("10.0.0.%d:7960", i+1), Seeds: []string{"10.0.0.1:7960"},
				AllowPlaintext: true, JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer m.Close()
			cfg.Cluster = m
		}
		g, err := failover.New("payments", cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		groups = append(groups, g)
	}
	begins := time.Now().Add(30 * time.Second)
	var mu sync.Mutex
	free := map[string]time.Time{} // when a pod has worked off its queue
	serve := func(pod string) <-chan time.Time {
		if time.Since(begins) > 0 && pod != "c" {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); free[pod].Before(now) {
			free[pod] = now
		}
		free[pod] = free[pod].Add(gap / 3 * 8 / 10)
		return time.After(time.Until(free[pod]))
	}
	var all sync.WaitGroup
	var calls, ok atomic.Int64
	for _, g := range groups {
		all.Go(func() {
			var under sync.WaitGroup
			defer under.Wait()
			for time.Since(begins) < 20*time.Second {
				time.Sleep(gap)
				under.Go(func() {
					since := time.Since(begins)
					err := g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
						select {
						case <-ctx.Done():
							return ctx.Err()
						case <-serve(e.Name):
							return nil
						}
					})
					if since > 0 {
						calls.Add(1)
						if err == nil {
							ok.Add(1)
						}
					}
				})
			}
		})
	}
	all.Wait()
	return float64(ok.Load()) / float64(calls.Load())
}
