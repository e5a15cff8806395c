package failover_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestStatusCountsFailedCalls checks which errors count as a failed call.
func TestStatusCountsFailedCalls(t *testing.T) {
	noRows := errors.New("no rows")
	returns := func(err error) func(context.Context, context.CancelFunc) error {
		return func(context.Context, context.CancelFunc) error { return err }
	}
	waits := func(ctx context.Context, _ context.CancelFunc) error { <-ctx.Done(); return ctx.Err() }
	for name, tt := range map[string]struct {
		fn       func(context.Context, context.CancelFunc) error
		longPoll bool
		failed   uint64
	}{
		"an error, after a retry":       {fn: returns(errors.New("down")), failed: 1},
		"a missed deadline":             {fn: waits, failed: 1},
		"a long poll without news":      {fn: waits, longPoll: true},
		"a neutral error":               {fn: returns(breaker.Neutral(errors.New("not found")))},
		"an error that Classify allows": {fn: returns(noRows)},
		"a cancellation":                {fn: func(ctx context.Context, cancel context.CancelFunc) error { cancel(); return ctx.Err() }},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g, err := failover.New("svc", failover.Config{
					Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{MaxAttempts: 2},
					Breaker: breaker.Config{Classify: func(err error) breaker.Outcome {
						if errors.Is(err, noRows) {
							return breaker.OutcomeSuccess
						}
						return breaker.OutcomeDefault
					}},
				})
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = g.Close() }()
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				if tt.longPoll {
					ctx = breaker.WithLongPoll(ctx)
				}
				err = g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return tt.fn(ctx, cancel) })
				if calls := g.Status().Calls; err == nil || calls.Failed != tt.failed {
					t.Errorf("the call ended with %v, and the status has %+v", err, calls)
				}
				time.Sleep(time.Minute)
				if s := g.Status(); s.Impact != inspect.ImpactIdle {
					t.Errorf("a minute later: %+v", s)
				}
			})
		})
	}
}

// TestStatusCountsBrokenResponses checks that a call whose response body breaks is no success.
func TestStatusCountsBrokenResponses(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = g.Close() }()
		run := func(reported error) failover.Status {
			for range 150 {
				if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err == nil {
					g.Report("a", reported)
				}
				time.Sleep(100 * time.Millisecond)
			}
			return g.Status()
		}
		if s := run(breaker.Neutral(errors.New("not found"))); s.Impact != inspect.ImpactSucceeding || s.Calls.Failed > 0 {
			t.Errorf("with neutral errors: %+v", s)
		}
		if s := run(errors.New("unexpected EOF")); s.Impact != inspect.ImpactFailing || s.Calls.Succeeded > 0 {
			t.Errorf("with broken bodies: %+v", s)
		}
	})
}

// TestCauseExpires checks that an endpoint which is no longer called does not stay unhealthy.
func TestCauseExpires(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{MaxAttempts: 1, AttemptTimeout: time.Second}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = g.Close() }()
		for range 8 {
			_ = g.Do(retry.WithFailFast(t.Context()), func(ctx context.Context, _ failover.Endpoint) error { <-ctx.Done(); return ctx.Err() })
		}
		during := g.Status().Cause
		time.Sleep(2 * time.Minute)
		if after := g.Status(); during != inspect.CauseUnresponsive || after.Cause != "" {
			t.Errorf("the cause was %v, and two minutes later the status is %+v", during, after)
		}
	})
}
