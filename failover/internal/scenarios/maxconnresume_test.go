package scenarios

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestNestedCallsKeepTheirPlaceInOtherQueues checks the attempts of calls that have waited for their
// endpoint during a hang.
func TestNestedCallsKeepTheirPlaceInOtherQueues(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		slots, err := quota.New("orders/maxconn", quota.Config{Limit: quota.Limit{Count: 5}})
		if err != nil {
			t.Fatal(err)
		}
		defer slots.Close()
		g, err := failover.New("orders", failover.Config{
			Endpoints: []failover.Endpoint{{Name: "server"}},
			Quotas:    []*quota.Limiter{slots}, Retry: retry.Policy{AttemptTimeout: time.Second},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		start := time.Now()
		serve := maxconnIncident{workers: 4, capacity: 80}.server(start)
		var marked atomic.Int64
		testbed.Drive(t.Context(), start, testbed.Arrivals(1, 0, 10, maxconnEnd), func(int) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_ = g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
				if ctx.Value(limits.ResumesKey{}) != nil {
					marked.Add(1)
				}
				return serve(ctx, e)
			})
		})
		if n := marked.Load(); n > 0 {
			t.Errorf("the nested calls of %d attempts would pass other calls", n)
		}
	})
}
