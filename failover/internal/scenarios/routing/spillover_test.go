package routing

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

// workerPool is a server with two workers and a queue.
type workerPool struct {
	mu   sync.Mutex
	free [2]time.Time // when each worker has finished its requests
}

// enqueue adds a request that takes the given time, and returns its latency.
func (p *workerPool) enqueue(work time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	slices.SortFunc(p.free[:], time.Time.Compare)
	queued := max(time.Until(p.free[0]), 0)
	p.free[0] = time.Now().Add(queued + work)
	return queued + work
}

// The standby is 90 % full, and requests queue there for up to 200 ms while it is slow.
func TestCallsThatCannotWaitQueueAtABusyStandbyZone(t *testing.T) {
	for name, c := range map[string]struct {
		queue    failover.QueueConfig
		failFast bool
	}{
		"the defaults":     {},
		"fail-fast":        {failFast: true},
		"no queue":         {queue: failover.QueueConfig{MaxWait: -1}},
		"a short MaxWait":  {queue: failover.QueueConfig{MaxWait: 100 * ms}},
		"a small MaxCalls": {queue: failover.QueueConfig{MaxCalls: 5}},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{
				Zone:      "a",
				Endpoints: []failover.Endpoint{{Name: "a", Zone: "a"}, {Name: "b", Zone: "b"}},
				Queue:     c.queue,
			})
			began := time.Now()
			var standby workerPool
			serve := func(ctx context.Context, e failover.Endpoint) error {
				elapsed := time.Since(began)
				switch {
				case e.Name == "a" && elapsed < 5*time.Second:
					return calltest.Sleep(ctx, 20*ms)
				case e.Name == "a":
					return errors.New("down")
				case elapsed%(4*time.Second) > 3400*ms:
					return calltest.Sleep(ctx, standby.enqueue(27*ms))
				}
				return calltest.Sleep(ctx, standby.enqueue(16*ms))
			}
			failed := calltest.Failures(3000, 10*ms, 10*time.Second, func(ctx context.Context) error {
				if c.failFast {
					ctx = retry.WithFailFast(ctx)
				}
				return g.Do(ctx, serve)
			})
			if failed > 0 {
				t.Errorf("%d calls have failed", failed)
			}
		})
	}
}
