package scenarios

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
)

func wantServedBy(t *testing.T, want string, groups ...*failover.Group) {
	t.Helper()
	for _, g := range groups {
		got, err := failover.Value(t.Context(), g, func(_ context.Context, e failover.Endpoint) (string, error) { return e.Name, nil })
		if got != want || err != nil {
			t.Fatalf("%s: served by %q, %v; want %s", g.Service(), got, err, want)
		}
	}
}

func TestCallsAndRoutesFollowTheCheck(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := new(checkedPair)
		p.fail(refusesConnections)
		g := checkedGroup(t, p.config())
		early := g.Route("early")
		for range 60 {
			time.Sleep(time.Second)
			wantServedBy(t, "standby", g, early, g.Route("late"))
		}
		p.fault.Store(nil)
		time.Sleep(2 * time.Second)
		wantServedBy(t, "primary", g, early, g.Route("late"))
	})
}

func TestCheckThatFailsEverywhereStopsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := new(checkedPair).config()
		c.HealthCheck.Check = func(context.Context, failover.Endpoint) error { return grouptest.ErrClosedPort }
		g := checkedGroup(t, c)
		time.Sleep(time.Second)
		wantFailingChecks(t, g, "primary", "standby")
		wantServedBy(t, "primary", g)
	})
}

func TestPassingCheckDoesNotOverruleCalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, failed := checkedGroup(t, new(checkedPair).config()), 0
		for range 600 {
			time.Sleep(50 * time.Millisecond)
			_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
				if e.Name == "standby" {
					return nil
				}
				failed++
				return grouptest.ErrClosedPort
			})
		}
		if failed > 60 {
			t.Errorf("%d of 600 calls went to the failing primary", failed)
		}
	})
}
