package failover_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestWhichCancellationsCountAsFailedCalls lets every fourth call hang until its caller cancels it.
func TestWhichCancellationsCountAsFailedCalls(t *testing.T) {
	for name, tc := range map[string]struct {
		latency, after time.Duration
		cause          error
		longPoll       bool
		counts         bool
	}{
		"a late one":                {latency: 5 * time.Millisecond, after: time.Second, counts: true},
		"an early one":              {latency: 5 * time.Millisecond, after: 200 * time.Millisecond},
		"one within a slow call":    {latency: 400 * time.Millisecond, after: time.Second},
		"one with a cause":          {latency: 5 * time.Millisecond, after: time.Second, cause: errors.New("another call has failed")},
		"one that ends a long poll": {latency: 5 * time.Millisecond, after: time.Second, longPoll: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a")})
				for i := range 60 {
					ctx, cancel := context.WithCancelCause(t.Context())
					latency := tc.latency
					if i%4 == 3 {
						latency = time.Hour
						time.AfterFunc(tc.after, func() { cancel(tc.cause) })
					}
					if tc.longPoll {
						ctx = breaker.WithLongPoll(ctx)
					}
					_ = g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return pause(ctx, latency) })
					cancel(nil)
				}
				if s := g.Status(); (s.RecentFailures > 0) != tc.counts {
					t.Errorf("%d calls count as failed: %s", s.RecentFailures, s.Summary)
				}
				if state := grouptest.State(t, g, "a"); state.State != breaker.Closed {
					t.Errorf("the breaker is %v", state.State)
				}
			})
		})
	}
}
