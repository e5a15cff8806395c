package failover_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// While a call waits for its quota, the group stops using the endpoint that the call has chosen.
func TestCallAvoidsAnEndpointThatGoesDuringItsQuotaWait(t *testing.T) {
	for name, configure := range map[string]func(c *failover.Config, current func() string){
		"a pod is replaced": func(c *failover.Config, current func() string) {
			c.Discover = failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) {
				return grouptest.Named(current()), nil
			})
		},
		"the primary is demoted": func(c *failover.Config, current func() string) {
			c.ActivePassive = &failover.ActivePassive{HealthCheck: func(_ context.Context, e failover.Endpoint) error {
				if e.Name != current() {
					return errors.New("read-only")
				}
				return nil
			}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				change := time.Now().Add(2 * time.Second)
				c := failover.Config{Endpoints: grouptest.Named("a", "b")}
				configure(&c, func() string {
					if time.Now().Before(change) {
						return "a"
					}
					return "b"
				})
				g, _ := limited(t, c, quota.Config{Limit: quota.Limit{Count: 1, Per: 20 * time.Second}})
				time.Sleep(time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				for _, want := range []string{"a", "b"} {
					went, err := failover.Value(ctx, g, func(_ context.Context, e failover.Endpoint) (string, error) { return e.Name, nil })
					if went != want {
						t.Errorf("the call went to %q (%v), want %q", went, err, want)
					}
				}
			})
		})
	}
}

// The standby's breaker never opens, so only the rules for attempts can end the loop.
func TestCallWithoutQuotaDoesNotDialADeadStandbyInALoop(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l, err := quota.New("primary", quota.Config{Limit: quota.Limit{Count: 1, Per: 3 * time.Second}})
		if err != nil {
			t.Fatal(err)
		}
		l.Allow()
		own := map[string][]*quota.Limiter{"primary": {l}}
		g := grouptest.New(t, failover.Config{
			Endpoints: []failover.Endpoint{{Name: "primary"}, {Name: "standby", Priority: 1}},
			QuotasOf:  func(e failover.Endpoint) []*quota.Limiter { return own[e.Name] },
			Breaker:   breaker.Config{ConsecutiveFailures: 100_000, MinRequests: 100_000},
		})
		dials := 0
		err = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			time.Sleep(time.Millisecond)
			if e.Name == "primary" {
				return nil
			}
			dials++
			return &net.OpError{Op: "dial", Err: errors.New("connection refused")}
		})
		if err != nil || dials > 3 {
			t.Errorf("the call ended with %v after %d dials", err, dials)
		}
	})
}
