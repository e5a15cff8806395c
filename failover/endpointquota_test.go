package failover_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// accounts returns a group of providers, each of which allows the account there 20 calls a second.
// refusals counts the calls of Hooks.Refused.
func accounts(t *testing.T, refusals *atomic.Int64, names ...string) (*failover.Group, map[string]*quota.Limiter) {
	t.Helper()
	limits := map[string]*quota.Limiter{}
	c := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}
	for i, name := range names {
		l, err := quota.New(name, quota.Config{Limit: quota.Limit{Count: 20, Per: time.Second}, Hooks: quota.Hooks{Refused: func(context.Context, *quota.Error) { refusals.Add(1) }}})
		if err != nil {
			t.Fatal(err)
		}
		limits[name] = l
		c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: name, Priority: i})
	}
	c.QuotasOf = func(e failover.Endpoint) []*quota.Limiter { return []*quota.Limiter{limits[e.Name]} }
	g, err := failover.New("llm", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return g, limits
}

// TestEndpointQuotas checks that a call goes to an endpoint with quota left. If there is none it
// waits, and the wait does not count as latency.
func TestEndpointQuotas(t *testing.T) {
	for _, tc := range []struct{ wanted, least int }{{15, 900}, {30, 1800}, {60, 2300}} {
		t.Run(fmt.Sprint(tc.wanted), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var all sync.WaitGroup
				var good, refusals atomic.Int64
				g, limits := accounts(t, &refusals, "a", "b")
				for range 60 * tc.wanted {
					all.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
						defer cancel()
						if g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
							time.Sleep(300 * time.Millisecond)
							quota.From(ctx).Answered(nil, false)
							return ctx.Err()
						}) == nil {
							good.Add(1)
						}
					})
					time.Sleep(time.Second / time.Duration(tc.wanted))
				}
				all.Wait()
				if int(good.Load()) < tc.least {
					t.Errorf("%d of %d calls succeed, want %d", good.Load(), 60*tc.wanted, tc.least)
				}
				lost, denied := int64(60*tc.wanted)-good.Load(), limits["a"].Explain().Sums.Denied+limits["b"].Explain().Sums.Denied
				if n := refusals.Load(); n > lost || denied != float64(n) {
					t.Errorf("%d calls fail, but hooks hear of %d refusals, and %v count as not sent", lost, n, denied)
				}
				if x := g.Explain(); len(x.Quotas) != 2 || !strings.Contains(x.String(), "all calls are admitted") && strings.Contains(x.String(), "timed out") {
					t.Errorf("%v", x)
				}
				if n := limits["b"].Explain().Sums.Used; tc.wanted < 20 && n > 0 {
					t.Errorf("%v calls leave the nearest endpoint, although it has room for all", n)
				}
			})
		})
	}
}

// TestEndpointQuotasExhausted checks that a call which no quota can admit in time fails with the
// error of the quota that would be available first.
func TestEndpointQuotasExhausted(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, limits := accounts(t, new(atomic.Int64), "a", "b")
		for name, wait := range map[string]time.Duration{"a": time.Hour, "b": time.Minute} {
			limits[name].Heard(quota.Status{Refused: true, RetryAfter: wait})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		err := g.Do(ctx, func(context.Context, failover.Endpoint) error { return errors.New("it was sent") })
		var e *quota.Error
		if !errors.As(err, &e) || e.Quota != "b" {
			t.Errorf("got %v", err)
		}
	})
}
