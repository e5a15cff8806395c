package failover_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestSlowPodGetsFewerCalls follows ten pods with 1,000 calls a second. After two seconds one of
// them becomes ten times slower, and after four more it recovers.
func TestSlowPodGetsFewerCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c", "d", "e", "f", "g", "h", "i", "j")
		for i := range c.Endpoints {
			c.Endpoints[i].Priority = 0
		}
		g := grouptest.New(t, c)
		var calls sync.WaitGroup
		defer calls.Wait()
		for _, phase := range []struct {
			name        string
			lasts       time.Duration
			slow        bool
			least, most float64 // of a's share of the calls
		}{
			{"all are quick", 2 * time.Second, false, .07, .13},
			{"one is slow", 4 * time.Second, true, .001, .05},
			{"it is back step by step", 40 * time.Second, false, .02, .13},
			{"it has recovered", 4 * time.Second, false, .07, .13},
		} {
			var mu sync.Mutex
			at, all := 0, 0
			for began := time.Now(); time.Since(began) < phase.lasts; time.Sleep(time.Millisecond) {
				calls.Go(func() {
					_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
						mu.Lock()
						all++
						took := 10 * time.Millisecond
						if e.Name == "a" {
							at++
							if phase.slow {
								took *= 10
							}
						}
						mu.Unlock()
						time.Sleep(took)
						return nil
					})
				})
			}
			synctest.Wait()
			mu.Lock()
			if share := float64(at) / float64(all); share < phase.least || share > phase.most {
				t.Errorf("%s: a gets %.3f of %d calls, want %v to %v", phase.name, share, all, phase.least, phase.most)
			}
			mu.Unlock()
		}
	})
}

// TestRefusingPodAttractsNoCalls checks that an endpoint which fails at once, and so never has
// calls in flight, gets no more than its share.
func TestRefusingPodAttractsNoCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c", "d")
		for i := range c.Endpoints {
			c.Endpoints[i].Priority = 0
		}
		c.Retry.MaxAttempts = 1
		c.Breaker.ConsecutiveFailures, c.Breaker.MinRequests = 1e6, -1 // it stays closed
		g := grouptest.New(t, c)
		var calls sync.WaitGroup
		var mu sync.Mutex
		const n = 4000
		at := 0
		for range n {
			calls.Go(func() {
				_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					if e.Name == "a" {
						mu.Lock()
						at++
						mu.Unlock()
						return grouptest.ErrDown
					}
					time.Sleep(20 * time.Millisecond)
					return nil
				})
			})
			time.Sleep(time.Millisecond)
		}
		calls.Wait()
		if share := float64(at) / n; share > .29 {
			t.Errorf("it gets %.3f of the calls, want a quarter", share)
		}
	})
}
