package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestEarlyCancellation has callers cancel after 800 ms, with no configured timeout. For 20 s
// requests take a second instead of 30 ms, so that unprotected calls would leave each pod with
// minutes of backlog.
func TestEarlyCancellation(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	const waits = 800 * time.Millisecond
	type call func(ctx context.Context, do func(context.Context) error) error
	plain := func(ctx context.Context, do func(context.Context) error) error { return do(ctx) }
	cancels := func(ctx context.Context, do func(context.Context) error) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer time.AfterFunc(waits, cancel).Stop()
		return do(ctx)
	}
	expires := func(ctx context.Context, do func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, waits)
		defer cancel()
		return do(ctx)
	}
	for name, tc := range map[string]struct {
		around, within call
		timeout        time.Duration
	}{
		"users go away":                         {cancels, plain, 0},
		"users go away before a long timeout":   {cancels, plain, 10 * time.Second},
		"the function has a timeout of its own": {plain, expires, 0},
		"they have a deadline":                  {expires, plain, 0},
	} {
		for _, pods := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s, %d pods", name, pods), func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					cfg, servers := failover.Config{Retry: retry.Policy{AttemptTimeout: tc.timeout}}, map[string]*calltest.FIFOServer{}
					for i := range pods {
						cfg.Endpoints = append(cfg.Endpoints, failover.Endpoint{Name: fmt.Sprint(i)})
						servers[fmt.Sprint(i)] = new(calltest.FIFOServer)
					}
					g, err := failover.New("payments", cfg)
					if err != nil {
						t.Fatal(err)
					}
					defer g.Close()
					const begins, ends = 20 * time.Second, 40 * time.Second
					var all sync.WaitGroup
					var lastFailed atomic.Int64
					r := rand.New(rand.NewPCG(1, 2))
					for at := range arrival.Poisson(t.Context(), r.ExpFloat64, 10*float64(pods), 2*time.Minute) {
						takes := 30 * time.Millisecond
						if begins < at && at < ends {
							takes = time.Second
						}
						all.Go(func() {
							if tc.around(t.Context(), func(ctx context.Context) error {
								return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
									return tc.within(ctx, func(ctx context.Context) error { return answerIn(ctx, servers[e.Name].Occupy(takes), nil) })
								})
							}) != nil {
								lastFailed.Store(int64(at))
							}
						})
					}
					all.Wait()
					if after := time.Duration(lastFailed.Load()) - ends; after > 15*time.Second {
						t.Errorf("calls fail until %v after it", after.Round(time.Second))
					}
				})
			})
		}
	}
}

// TestUntrustedClientCancels has an untrusted client repeatedly send a slow request to a quiet
// server and cancel it after a moment. Other clients make two calls a second.
func TestUntrustedClientCancels(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, time.Second} {
		for _, timeout := range []time.Duration{0, time.Second} {
			t.Run(fmt.Sprintf("every %v, AttemptTimeout %v", every, timeout), func(t *testing.T) {
				testenv.QuickSample(t, every == 200*time.Millisecond)
				virtualtime.Test(t, func(t *testing.T) {
					g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{AttemptTimeout: timeout}})
					if err != nil {
						t.Fatal(err)
					}
					defer g.Close()
					call := func(ctx context.Context, takes time.Duration) error {
						return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return answerIn(ctx, takes, nil) })
					}
					var stranger sync.WaitGroup
					defer stranger.Wait()
					goesOn, stop := context.WithCancel(t.Context())
					defer stop()
					stranger.Go(func() {
						for time.Sleep(20 * time.Second); goesOn.Err() == nil; time.Sleep(every) {
							ctx, cancel := context.WithCancel(goesOn)
							time.AfterFunc(100*time.Millisecond, cancel)
							stranger.Go(func() { _ = call(ctx, time.Second/2) })
						}
					})
					failed, r := 0, rand.New(rand.NewPCG(1, 2))
					for range arrival.Poisson(t.Context(), r.ExpFloat64, 2, 500*time.Second) {
						if call(t.Context(), 5*time.Millisecond) != nil {
							failed++
						}
					}
					if failed > 0 {
						t.Errorf("%d of about 1000 calls of others fail", failed)
					}
				})
			})
		}
	}
}
