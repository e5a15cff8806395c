package scenarios

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestHighBaselineLatency checks that no call is refused at an endpoint whose baseline latency is
// one to three seconds, if callers wait that long, with or without a timeout.
func TestHighBaselineLatency(t *testing.T) {
	for _, deadline := range []time.Duration{0, 10 * time.Second} {
		virtualtime.Test(t, func(t *testing.T) {
			g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
			r := rand.New(rand.NewPCG(1, 2))
			var refused atomic.Int32
			for range 600 { // 20 a second
				time.Sleep(50 * time.Millisecond)
				took := time.Second + time.Duration(r.Float64()*float64(2*time.Second))
				go func() {
					ctx := t.Context()
					if deadline > 0 {
						own, cancel := context.WithTimeout(ctx, deadline)
						defer cancel()
						ctx = own
					}
					if g.Do(ctx, func(context.Context, failover.Endpoint) error { time.Sleep(took); return nil }) != nil {
						refused.Add(1)
					}
				}()
			}
			time.Sleep(5 * time.Second)
			if n := refused.Load(); n > 0 {
				t.Errorf("with a deadline of %v, %d of 600 calls were refused", deadline, n)
			}
		})
	}
}
