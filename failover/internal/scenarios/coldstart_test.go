package scenarios

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestAllStartAtOnce has 60 standalone processes start together and read their settings from a
// store that could serve them all within five seconds. The store does not notice cancelled
// requests, so if all kept retrying, none would succeed.
func TestAllStartAtOnce(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		places := make(chan struct{}, 6)
		read := func(ctx context.Context, _ failover.Endpoint) error {
			answer := make(chan struct{})
			go func() {
				places <- struct{}{}
				time.Sleep(500 * time.Millisecond)
				<-places
				close(answer)
			}()
			select {
			case <-answer:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		var all sync.WaitGroup
		var ready atomic.Int64
		for range 60 {
			g, err := failover.New("store", failover.Config{Endpoints: []failover.Endpoint{{Name: "store"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			all.Go(func() {
				for range 180 {
					if g.Do(t.Context(), read) == nil {
						ready.Add(1)
						return
					}
					time.Sleep(time.Second)
				}
			})
		}
		all.Wait()
		if n := ready.Load(); n < 60 {
			t.Errorf("after three minutes %d of 60 have their settings", n)
		}
		time.Sleep(time.Hour) // until the store has worked off its backlog
	})
}
