package breaker_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestKeepTryingKeepsItsRank overloads a server for 30 s. If each attempt joined the end of the
// queue for slots, it would be sent with too little of its timeout left. If the limit applied only
// after a streak of timeouts, the server would first waste seconds on abandoned requests.
func TestKeepTryingKeepsItsRank(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var busyUntil time.Duration
		start := time.Now()
		// accept returns the latency of a request. The server also works on abandoned ones.
		accept := func() time.Duration {
			mu.Lock()
			defer mu.Unlock()
			now := time.Since(start)
			work := 30 * time.Millisecond
			if now > 5*time.Second && now < 35*time.Second {
				work = 65 * time.Millisecond
			}
			busyUntil = max(busyUntil, now) + work
			return busyUntil - now
		}
		serve := func(ctx context.Context) error {
			select {
			case <-time.After(accept()):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}

		b := breaker.New("server", breaker.Config{})
		defer b.Close()
		policy := retry.Policy{KeepTrying: true, AttemptTimeout: time.Second}
		var calls sync.WaitGroup
		var failed atomic.Int32
		for range 900 {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				err := retry.Do(ctx, policy, func(ctx context.Context) error { return b.Do(ctx, serve) })
				if err != nil {
					failed.Add(1)
				}
			})
			time.Sleep(50 * time.Millisecond)
		}
		calls.Wait()
		if n := failed.Load(); n > 9 {
			t.Errorf("%d of 900 calls have failed, want at most 9", n)
		}
	})
}
