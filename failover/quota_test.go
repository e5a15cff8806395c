package failover_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// limited returns a group whose attempts need a quota.
func limited(t *testing.T, c failover.Config, q quota.Config) (*failover.Group, *quota.Limiter) {
	t.Helper()
	l, err := quota.New("vendor", q)
	if err != nil {
		t.Fatal(err)
	}
	c.Quotas = []*quota.Limiter{l}
	g, err := failover.New("api", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return g, l
}

func TestQuotaIsNil(t *testing.T) {
	c := grouptest.Quick("a")
	c.Quotas = make([]*quota.Limiter, 1)
	if _, err := failover.New("api", c); err == nil || !strings.Contains(err.Error(), "Quotas[0] is nil") {
		t.Errorf("got %v", err)
	}
}

func spent(l *quota.Limiter) float64 { return l.Explain().Sums.Used }

// TestQuota checks that each attempt uses quota, and that the wait for it counts neither as latency
// nor towards the attempt's timeout.
func TestQuota(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b")
		c.Retry.AttemptTimeout = 100 * time.Millisecond
		g, l := limited(t, c, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Second}})
		began := time.Now()
		if _, err := call(t, g, "a"); err != nil {
			t.Error(err)
		}
		if _, err := call(t, g.Route("reports")); err != nil || spent(l) != 3 { // a route has the same quotas
			t.Errorf("%v is used after a call by a route: %v", spent(l), err)
		}
		// The second attempt would have failed if its wait for the quota had counted towards its
		// timeout.
		if d := time.Since(began); d != 2*time.Second {
			t.Errorf("three attempts took %v", d)
		}
	})
}

func TestQuotaRefuses(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var refused error
		c := grouptest.Quick("a", "b")
		c.Hooks.Refused = func(_ context.Context, _ string, err error) { refused = err }
		g, l := limited(t, c, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Hour}, MaxWait: time.Second})
		// The first attempt is sent, and the retry is not.
		_, err := call(t, g, "a", "b")
		var e *retry.Error
		var q *quota.Error
		if !errors.As(err, &e) || e.Attempts != 1 || !errors.Is(err, grouptest.ErrDown) || !errors.As(err, &q) || refused != nil {
			t.Errorf("got %v, and the hook %v", err, refused)
		}
		// Now nothing is sent, and that counts against no endpoint.
		for range 20 {
			err = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
				t.Error("an attempt was sent")
				return nil
			})
			if _, ok := err.(*quota.Error); !ok || refused != err {
				t.Fatalf("got %v, and the hook %v", err, refused)
			}
		}
		for _, e := range g.Explain().Endpoints {
			if e.State != breaker.Closed {
				t.Errorf("the breaker of %s is %v", e.Name, e.State)
			}
		}
		if spent(l) != 1 {
			t.Errorf("%v is used", spent(l))
		}
	})
}

// TestQuotaIsRefunded checks that an attempt that was never sent uses no quota.
func TestQuotaIsRefunded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a")
		c.Retry.MaxAttempts = 1
		c.Breaker.ConsecutiveFailures = 2
		c.Breaker.OpenTimeout = time.Hour
		g, l := limited(t, c, quota.Config{Limit: quota.Limit{Count: 1000, Per: time.Second}})
		dial := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
		for range 5 {
			_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return dial })
		}
		if spent(l) != 0 {
			t.Errorf("attempts that reached nobody, and refusals of the breaker, have cost %v", spent(l))
		}
	})
}

// TestConcurrencyQuota checks that a slot is released when its attempt ends, even by a panic.
func TestConcurrencyQuota(t *testing.T) {
	g, l := limited(t, grouptest.Quick("a"), quota.Config{Limit: quota.Limit{Count: 1}, MaxWait: -1})
	func() {
		defer func() { _ = recover() }()
		_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
			if l.Allow() {
				t.Error("there are two calls at the same time")
			}
			panic("oh")
		})
	}()
	for range 3 {
		if _, err := call(t, g); err != nil {
			t.Error(err)
		}
	}
}

// TestQuotaOfHedges checks that a hedge uses quota too, and is not sent if it would have to wait.
func TestQuotaOfHedges(t *testing.T) {
	for _, count := range []float64{1, 2} {
		virtualtime.Test(t, func(t *testing.T) {
			c := grouptest.Quick("a", "b")
			c.Retry.Hedge = &retry.Hedge{Delay: 50 * time.Millisecond}
			g, l := limited(t, c, quota.Config{Limit: quota.Limit{Count: count, Per: time.Hour, Burst: count}})
			began := time.Now()
			err := g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "a" {
					select {
					case <-time.After(time.Second):
					case <-ctx.Done():
					}
				}
				return ctx.Err()
			})
			took := time.Since(began)
			if err != nil || spent(l) != count || (took < time.Second) != (count > 1) {
				t.Errorf("with %v calls allowed: %v after %v, and %v is used", count, err, took, spent(l))
			}
		})
	}
}
