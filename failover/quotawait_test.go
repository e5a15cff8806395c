package failover_test

import (
	"context"
	"errors"
	"testing"
	"time"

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
