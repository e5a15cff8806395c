package failover_test

import (
	"context"
	"errors"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// A first attempt with an ordinary response skips the plan, and a later one does not. Both must end their
// call in the same way.
func TestOrdinaryResponseEndsItsCall(t *testing.T) {
	notFound := errors.New("not found")
	for name, attempts := range map[string]int{"first attempt": 1, "retry": 2} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a", "b")})
				var tried []string
				err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					tried = append(tried, e.Name)
					if len(tried) < attempts {
						return errors.New("down")
					}
					return retry.Permanent(breaker.Neutral(notFound))
				})
				e, ok := errors.AsType[*retry.Error](err)
				if !ok || !errors.Is(err, notFound) {
					t.Fatalf("the call ended with %v", err)
				}
				if e.Attempts != attempts || len(tried) != attempts {
					t.Errorf("the error reports %d attempts, and there were %d; want %d", e.Attempts, len(tried), attempts)
				}
				if e.Stop != nil || e.Endpoint != tried[len(tried)-1] {
					t.Errorf("the error has the reason %v and the endpoint %q, after attempts at %v", e.Stop, e.Endpoint, tried)
				}
				if failed := g.Status().Calls.Failed; failed != 0 {
					t.Errorf("%d calls count as failed", failed)
				}
			})
		})
	}
}
