package failover_test

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestSingleAttemptRunsOnce checks that a function which must not run twice runs once, even if the
// cluster allows spillover or the function could not connect.
func TestSingleAttemptRunsOnce(t *testing.T) {
	for name, fails := range map[string]error{"failed": grouptest.ErrDown, "no connection": grouptest.ErrClosedPort} {
		for _, byContext := range []bool{false, true} {
			virtualtime.Test(t, func(t *testing.T) {
				c, s := grouptest.InCluster("a", "b")
				ctx := t.Context()
				if byContext {
					ctx = retry.WithMaxAttempts(ctx, 1)
				} else {
					c.Retry.MaxAttempts = 1
				}
				g := grouptest.New(t, c)
				defer g.Close()
				grouptest.Advise(s, "a", grouptest.Healthy)
				grouptest.Advise(s, "b", grouptest.Healthy)
				ran := 0
				_ = g.Do(ctx, func(context.Context, failover.Endpoint) error { ran++; return fails })
				if ran != 1 {
					t.Errorf("%s, limited by the context: %v: it ran %d times", name, byContext, ran)
				}
			})
		}
	}
}

// TestTakeoverIsNoRetry checks that the count of previous attempts omits those that did not reach
// their endpoint.
func TestTakeoverIsNoRetry(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b"))
	defer g.Close()
	err := g.Do(t.Context(), func(ctx context.Context, e failover.Endpoint) error {
		if e.Name == "a" {
			return grouptest.ErrClosedPort
		}
		if n := retry.Previous(ctx); n != 0 {
			t.Errorf("%s is told of %d earlier attempts", e.Name, n)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// TestAllEndpointsBrieflyUnreachable checks that calls wait and try again if no endpoint can be
// reached, however many there are. Attempts that a transport could not start do not count towards
// the call's limit.
func TestAllEndpointsBrieflyUnreachable(t *testing.T) {
	for _, names := range [][]string{{"a"}, {"a", "b"}, {"a", "b", "c", "d", "e"}} {
		virtualtime.Test(t, func(t *testing.T) {
			g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named(names...), Retry: retry.Policy{BaseDelay: 100 * time.Millisecond}})
			defer g.Close()
			back := time.Now().Add(time.Microsecond)
			err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
				if time.Now().Before(back) {
					return attempts.Mark{Unreached: true}.On(grouptest.ErrClosedPort)
				}
				return nil
			})
			if err != nil {
				t.Errorf("with %d endpoints: %v", len(names), err)
			}
		})
	}
}
