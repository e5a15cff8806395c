package routing

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

// preempted stands in for the scheduler. It delays a call once between the choice of its endpoint and
// its attempt, which is where the group first reads the deadline.
type preempted struct {
	context.Context
	delay   time.Duration
	delayed atomic.Bool
}

func (c *preempted) Deadline() (time.Time, bool) {
	if !c.delayed.Swap(true) {
		time.Sleep(c.delay)
	}
	return c.Context.Deadline()
}

func TestCallThatRacesWithASwitchMoves(t *testing.T) {
	calltest.InVirtualTime(t, "without a timeout", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}})
		hangsFrom := time.Now().Add(20 * time.Second)
		untimed, cancel := context.WithCancel(t.Context())
		defer time.AfterFunc(2*time.Minute, cancel).Stop()
		serve := func(ctx context.Context, e failover.Endpoint) error {
			if e.Name == "a" && time.Now().After(hangsFrom) {
				return calltest.Sleep(ctx, time.Hour)
			}
			return calltest.Sleep(ctx, 20*ms)
		}
		result := make(chan error, 1)
		time.AfterFunc(19500*ms, func() { result <- g.Do(&preempted{Context: untimed, delay: 15 * time.Second}, serve) })
		calltest.Failures(35, time.Second, time.Hour, func(context.Context) error { return g.Do(untimed, serve) })
		calltest.WantActive(t, g, "b")
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}
