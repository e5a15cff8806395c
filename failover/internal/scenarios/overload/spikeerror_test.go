package overload

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// A program tells a spike from a full limit by Window, and lets its own callers try another replica
// unless ByVerdict is true. A spike concerns only this replica.
func TestTheErrorOfASpikeIsNoVerdict(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		g, err := failover.New("search", failover.Config{Logger: slog.New(slog.DiscardHandler), Endpoints: []failover.Endpoint{{Name: "only"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		var server calltest.FIFOServer // It handles 100 requests a second.
		serve := func(ctx context.Context, _ failover.Endpoint) error {
			return testbed.Sleep(ctx, server.Occupy(10*time.Millisecond))
		}
		var calls sync.WaitGroup
		var spikes, verdicts atomic.Int32
		send := func(n int, interval time.Duration) {
			for range n {
				calls.Go(func() {
					ctx, cancel := context.WithTimeout(retry.WithFailFast(t.Context()), time.Second)
					defer cancel()
					e, ok := errors.AsType[*breaker.OpenError](g.Do(ctx, serve))
					if !ok || !e.Surge {
						return
					}
					spikes.Add(1)
					if e.Window != 0 || e.ByVerdict() {
						verdicts.Add(1)
					}
				})
				time.Sleep(interval)
			}
		}
		send(600, 50*time.Millisecond)
		send(1500, 3*time.Millisecond)
		calls.Wait()
		if spikes.Load() == 0 || verdicts.Load() > 0 {
			t.Errorf("%d calls were refused as a spike, and %d of them with a Window or by a verdict; want some, and none", spikes.Load(), verdicts.Load())
		}
	})
}
