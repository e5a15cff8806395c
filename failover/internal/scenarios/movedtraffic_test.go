package scenarios

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestMovedCallsAreNoTrafficSpike has five of six pods go down. The last one has capacity for all
// calls, but pauses briefly now and then.
func TestMovedCallsAreNoTrafficSpike(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		cfg := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}
		for i := range 6 {
			cfg.Endpoints = append(cfg.Endpoints, failover.Endpoint{Name: fmt.Sprint(i)})
		}
		g, err := failover.New("payments", cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		var all sync.WaitGroup
		var surged atomic.Int64
		for start := time.Now(); time.Since(start) < 70*time.Second; time.Sleep(10 * time.Millisecond) {
			all.Go(func() {
				err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					at := time.Since(start)
					if e.Name != "0" && at > 30*time.Second {
						return grouptest.ErrDown
					}
					time.Sleep(5*time.Millisecond + max(600*time.Millisecond-at%(10*time.Second), 0))
					return nil
				})
				if e, ok := errors.AsType[*breaker.OpenError](err); ok && e.Surge {
					surged.Add(1)
				}
			})
		}
		all.Wait()
		if n := surged.Load(); n > 1 { // the call at which the limiter detects the higher rate
			t.Errorf("%d calls were refused as a surge", n)
		}
	})
}
