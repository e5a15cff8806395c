package breaker_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// underRetry makes a call as a program without a group does, with an AttemptTimeout of a second.
func underRetry(ctx context.Context, b *breaker.Breaker, fn func(context.Context) error) error {
	return retry.Do(ctx, retry.Policy{AttemptTimeout: time.Second}, func(ctx context.Context) error { return b.Do(ctx, fn) })
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func withManyTimers(t *testing.T, f func(*testing.T)) {
	nettest.SkipUnderRace(t)
	virtualtime.Test(t, f)
}

// TestStaleConnectionsDoNotOpenTheBreaker has 40 pooled connections lead to a server that is gone. Each
// costs one attempt, and an open breaker would use up only one in 10 s.
func TestStaleConnectionsDoNotOpenTheBreaker(t *testing.T) {
	withManyTimers(t, func(t *testing.T) {
		b := breaker.New("db", breaker.Config{})
		var stale, failed atomic.Int64
		var all sync.WaitGroup
		for i := range 1000 {
			if time.Sleep(80 * time.Millisecond); i == 400 {
				stale.Store(40)
			}
			all.Go(func() {
				err := underRetry(t.Context(), b, func(ctx context.Context) error {
					if stale.Add(-1) >= 0 {
						return hang(ctx)
					}
					time.Sleep(5 * time.Millisecond)
					return nil
				})
				if err != nil {
					failed.Add(1)
				}
			})
		}
		if all.Wait(); failed.Load() > 45 {
			t.Errorf("%d calls fail, and 40 plain ones would", failed.Load())
		}
	})
}

func TestHangOpensAStandaloneBreaker(t *testing.T) {
	withManyTimers(t, func(t *testing.T) {
		var opened atomic.Bool
		b := breaker.New("a", breaker.Config{Hooks: breaker.Hooks{StateChange: func(_, _ string, _, to breaker.State) {
			opened.CompareAndSwap(false, to == breaker.Open)
		}}})
		_ = underRetry(t.Context(), b, func(context.Context) error { time.Sleep(10 * time.Millisecond); return nil })
		var all sync.WaitGroup
		for range 250 {
			all.Go(func() { _ = underRetry(t.Context(), b, hang) })
			time.Sleep(20 * time.Millisecond)
		}
		if all.Wait(); !opened.Load() {
			t.Error("the breaker has not opened within 5 s")
		}
	})
}

// TestBusyServerCostsAWorkerPoolNothing has responses take three quarters of the timeout.
func TestBusyServerCostsAWorkerPoolNothing(t *testing.T) {
	withManyTimers(t, func(t *testing.T) {
		b, threads := breaker.New("a", breaker.Config{}), make(chan struct{}, 8)
		var all sync.WaitGroup
		for range 60 {
			all.Go(func() {
				for range 30 {
					err := underRetry(t.Context(), b, func(context.Context) error {
						threads <- struct{}{}
						defer func() { <-threads }()
						time.Sleep(100 * time.Millisecond)
						return nil
					})
					if err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
	})
}

// TestDoWaitsForASlot makes a burst of calls after a hang has left the concurrency limit low.
func TestDoWaitsForASlot(t *testing.T) {
	for _, failFast := range []bool{false, true} {
		withManyTimers(t, func(t *testing.T) {
			b, ctx := breaker.New("a", breaker.Config{}), t.Context()
			burst := func(fn func(context.Context) error) int64 {
				var all sync.WaitGroup
				var failed atomic.Int64
				for range 100 {
					all.Go(func() {
						if underRetry(ctx, b, fn) != nil {
							failed.Add(1)
						}
					})
				}
				all.Wait()
				return failed.Load()
			}
			quick := func(context.Context) error { time.Sleep(20 * time.Millisecond); return nil }
			burst(quick)
			for range 4 {
				burst(hang)
			}
			time.Sleep(3 * time.Second) // until the next probe
			if err := underRetry(ctx, b, quick); err != nil {
				t.Fatal(err)
			}
			if failFast {
				ctx = retry.WithFailFast(ctx)
			}
			if failed := burst(quick); (failed > 0) != failFast {
				t.Errorf("WithFailFast is %v, and %d calls fail", failFast, failed)
			}
		})
	}
}
