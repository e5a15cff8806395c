package failover_test

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// An attempt fails after the group has switched, and the retry budget is empty.
func TestWhichCallsFollowASwitchWithoutAToken(t *testing.T) {
	soft := retry.BudgetConfig{Ratio: 0.001, Burst: -1}
	hard := retry.BudgetConfig{Ratio: 0.001, Burst: -1, Stipend: -1}
	for name, c := range map[string]struct {
		budget  retry.BudgetConfig
		err     error
		follows bool
	}{
		"no hard limit": {soft, grouptest.ErrDown, true},
		"a hard limit":  {hard, grouptest.ErrDown, false},
		"a hard limit, but the request was not sent": {hard, grouptest.ErrClosedPort, true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				config := grouptest.Quick("a", "b")
				config.Budget = c.budget
				config.DrainOver = 0
				config.ActivePassive = &failover.ActivePassive{TwoWay: true}
				g := grouptest.New(t, config)
				defer g.Close()
				err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					if e.Name == "b" {
						return nil
					}
					for range 50 {
						g.Report("a", grouptest.ErrDown)
						time.Sleep(100 * time.Millisecond)
					}
					return c.err
				})
				if active, _ := g.Active(); active.Endpoint != "b" {
					t.Fatalf("the group has not switched: %v", active)
				}
				if follows := err == nil; follows != c.follows {
					t.Errorf("the call ends with %v", err)
				}
			})
		})
	}
}
