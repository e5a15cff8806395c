package failover_test

import (
	"context"
	"errors"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/middleware"
	"github.com/murmuration-go/murmuration/retry"
)

// TestFailedCallInAFanOut has a request that needs several concurrent calls. If one of them finally
// fails, the dependency is at fault and is named, even if others succeed later. It is not if a retry has
// succeeded.
func TestFailedCallInAFanOut(t *testing.T) {
	for _, tc := range []struct {
		name  string
		first error // of the first attempt
		tries int
		want  bool
	}{
		{"fails", grouptest.ErrDown, 1, true},
		{"fails, and a retry succeeds", grouptest.ErrDown, 2, false},
		{"fails for a service below", attempts.Mark{NoFault: true, Downstream: true}.On(grouptest.ErrDown), 1, true},
		{"was wrong", retry.Permanent(breaker.Neutral(errors.New("not found"))), 1, false},
	} {
		g := grouptest.New(t, grouptest.Quick("a"))
		ctx := retry.WithPrevious(t.Context(), 0) // that of a request which is being served
		n := 0
		for range 2 {
			_ = g.Do(retry.WithMaxAttempts(ctx, tc.tries), func(context.Context, failover.Endpoint) error {
				if n++; n == 1 {
					return tc.first
				}
				return nil
			})
		}
		if below, word := middleware.End(ctx, true); below != tc.want || (word == "svc") != tc.want {
			t.Errorf("a call %s: the server says %v, %q", tc.name, below, word)
		}
	}
}
