package scenarios

import (
	"bytes"
	"context"
	"errors"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// entryPoints returns the ways to guard a call that have a retry budget.
func entryPoints(t *testing.T, p retry.Policy) map[string]guard {
	viaGroup := func(c failover.Config) guard {
		g := grouptest.New(t, c)
		return func(ctx context.Context, fn func(context.Context) error) error {
			return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return fn(ctx) })
		}
	}
	b, budgeted := breaker.New("a", breaker.Config{}), p
	budgeted.Budget = retry.NewBudget(retry.BudgetConfig{})
	return map[string]guard{
		"group":                 viaGroup(failover.Config{Endpoints: grouptest.Named("a"), Retry: p}),
		"group without waiting": viaGroup(failover.Config{Endpoints: grouptest.Named("a"), Retry: p, Queue: failover.QueueConfig{MaxWait: -1}}),
		"retry.Do and a breaker": func(ctx context.Context, fn func(context.Context) error) error {
			return retry.Do(ctx, budgeted, func(ctx context.Context) error { return b.Do(ctx, fn) })
		},
	}
}

func TestHangingDependencyIsSparedIfCallersHangUpFirst(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for name, do := range entryPoints(t, retry.Policy{AttemptTimeout: 500 * time.Millisecond}) {
			var sent atomic.Int32
			call := func(takes time.Duration) {
				ctx, hangUp := context.WithCancel(t.Context())
				defer hangUp()
				defer time.AfterFunc(350*time.Millisecond, hangUp).Stop()
				_ = do(ctx, func(ctx context.Context) error {
					sent.Add(1)
					return answerIn(ctx, takes, nil)
				})
			}
			for range 100 {
				call(time.Millisecond)
			}
			sent.Store(0)
			for range 25 {
				var all sync.WaitGroup
				for range 8 {
					all.Go(func() { call(time.Hour) })
				}
				all.Go(func() { time.Sleep(350 * time.Millisecond) })
				all.Wait()
			}
			if n := sent.Load(); n > 80 {
				t.Errorf("%s: %d of 200 calls were sent to a server that answers none", name, n)
			}
		}
	})
}

// Workers go on to their next item when a call fails, so a call that returns at once raises the
// load.
func TestEmptyBudgetKeepsRequestedPauses(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const workers, lasts, pause = 64, 40 * time.Second, 2 * time.Second
		for name, do := range entryPoints(t, withTimeout) {
			var sent atomic.Int64
			var all sync.WaitGroup
			end := time.Now().Add(lasts)
			for range workers {
				all.Go(func() {
					for ; time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
						_ = do(t.Context(), func(ctx context.Context) error {
							sent.Add(1)
							return answerIn(ctx, 10*time.Millisecond, retry.After(breaker.Neutral(grouptest.ErrDown), pause))
						})
					}
				})
			}
			if all.Wait(); sent.Load() > int64(workers*lasts/pause)*3/2 {
				t.Errorf("%s: the server got %d requests, and %d from workers that wait as they are told", name, sent.Load(), workers*lasts/pause)
			}
		}
	})
}

func TestOnlyInternalTiersRetryWithinARetry(t *testing.T) {
	for want, serve := range map[int]func(http.Handler) http.Handler{1: retryhttp.Handler, 3: retryhttp.Internal} {
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a"), Retry: retry.Policy{MaxAttempts: 3, BaseDelay: -1}, Budget: retry.BudgetConfig{Burst: 10}})
		attempts := 0
		req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		req.Header.Set(retryhttp.PreviousAttempts, "1")
		serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_ = g.Do(r.Context(), func(context.Context, failover.Endpoint) error { attempts++; return grouptest.ErrDown })
		})).ServeHTTP(httptest.NewRecorder(), req)
		if spent := g.Explain().BudgetTokens < 9; attempts != want || spent != (want > 1) {
			t.Errorf("%d attempts leave %.1f tokens; want %d attempts", attempts, g.Explain().BudgetTokens, want)
		}
	}
}

func TestLoggerThatWasSetGetsTheRecords(t *testing.T) {
	var out bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&out)
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a"), Retry: retry.Policy{BaseDelay: -1}, Logger: slog.Default()})
		for i := range 2000 {
			_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
				if i > 100 && i < 400 {
					return errors.New("down")
				}
				return nil
			})
			time.Sleep(20 * time.Millisecond)
		}
	})
	if n := strings.Count(out.String(), "record of an incident"); n != 1 {
		t.Errorf("the log has %d records:\n%s", n, &out)
	}
}
