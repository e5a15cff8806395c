package failover_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// Programs write math.MaxInt64 for "no limit". Within a minute, that must not differ from a year.
func TestLongestDurationDoesNotOverflow(t *testing.T) {
	type config = failover.Config
	for name, set := range map[string]func(*config, time.Duration){
		"Await":                  func(c *config, d time.Duration) { c.Await = d },
		"Queue.MaxWait":          func(c *config, d time.Duration) { c.Queue.MaxWait = d },
		"Retry.AttemptTimeout":   func(c *config, d time.Duration) { c.Retry.AttemptTimeout = d },
		"Retry.BaseDelay":        func(c *config, d time.Duration) { c.Retry.BaseDelay = d },
		"Retry.MinDelay":         func(c *config, d time.Duration) { c.Retry.MinDelay = d },
		"Retry.MaxDelay":         func(c *config, d time.Duration) { c.Retry.MaxDelay = d },
		"Retry.MaxRetryAfter":    func(c *config, d time.Duration) { c.Retry.MaxRetryAfter = d },
		"Retry.Hedge.Delay":      func(c *config, d time.Duration) { c.Retry.Hedge = &retry.Hedge{Delay: d} },
		"Breaker.AttemptTimeout": func(c *config, d time.Duration) { c.Breaker.AttemptTimeout = d },
		"Breaker.OpenTimeout":    func(c *config, d time.Duration) { c.Breaker.OpenTimeout = d },
		"Breaker.Window":         func(c *config, d time.Duration) { c.Breaker.Window = d },
	} {
		t.Run(name, func(t *testing.T) {
			var year, longest config
			set(&year, 365*24*time.Hour)
			set(&longest, math.MaxInt64)
			if got, want := outcomesAroundAnOutage(t, longest), outcomesAroundAnOutage(t, year); !slices.Equal(got, want) {
				t.Errorf("the calls end with %q, want %q", got, want)
			}
		})
	}
}

// outcomesAroundAnOutage describes a healthy call, one that fails once, and one that finds the breaker open.
func outcomesAroundAnOutage(t *testing.T, c failover.Config) (outcomes []string) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, c)
		defer g.Close()
		call := func(failures int) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			sent := 0
			err := g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
				if sent++; sent <= failures {
					return grouptest.ErrDown
				}
				return ctx.Err()
			})
			outcomes = append(outcomes, fmt.Sprintf("%d attempts, success: %v", sent, err == nil))
		}
		call(0)
		call(1)
		grouptest.Trip(g, "a")
		call(0)
	})
	return outcomes
}

func TestLongestAttemptTimeoutIsNone(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}})
		defer g.Close()
		check := func(ctx context.Context) error {
			if deadline, ok := ctx.Deadline(); ok {
				return retry.Permanent(fmt.Errorf("the attempt has the deadline %v", deadline))
			}
			return ctx.Err()
		}
		if err := retry.Do(t.Context(), retry.Policy{AttemptTimeout: math.MaxInt64}, check); err != nil {
			t.Error(err)
		}
		ctx := retry.WithAttemptTimeout(t.Context(), math.MaxInt64)
		if err := g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return check(ctx) }); err != nil {
			t.Error(err)
		}
	})
}
