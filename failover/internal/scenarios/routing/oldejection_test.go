package routing

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

// This file tests that outlier detection forgets what it has learned about a pod.

// callsAtPod makes calls that take 100 ms unless fault returns an error. It returns how many
// attempts pod-0 has got.
func callsAtPod(g *failover.Group, calls int, interval time.Duration, fault func(context.Context) error) int64 {
	var attempts atomic.Int64
	calltest.Failures(calls, interval, 5*time.Second, func(ctx context.Context) error {
		return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
			if e.Name != "pod-0" {
				return calltest.Sleep(ctx, 100*ms)
			}
			attempts.Add(1)
			if err := fault(ctx); err != nil {
				return err
			}
			return calltest.Sleep(ctx, 100*ms)
		})
	})
	return attempts.Load()
}

func noFault(context.Context) error { return nil }

func TestABurstAfterAnIdleHourUsesAPodThatWasEjected(t *testing.T) {
	calltest.InVirtualTime(t, "one of two", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(2)})
		var attempts atomic.Int64
		callsAtPod(g, 1200, 50*ms, func(context.Context) error {
			if attempts.Add(1)%3 == 0 { // This keeps its breaker closed.
				return nil
			}
			return grouptest.ErrDown
		})
		if !g.Status().Endpoints[0].Ejected {
			t.Fatal("the pod is not ejected")
		}
		time.Sleep(time.Hour)
		if n := callsAtPod(g, 200, 100*time.Microsecond, noFault); n < 70 {
			t.Errorf("the pod got %d of 200 calls, want about half", n)
		}
	})
}

func TestAStandbyPodThatOnceWasSlowGetsItsShare(t *testing.T) {
	calltest.InVirtualTime(t, "an hour later", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(2)})
		callsAtPod(g, 400, 50*ms, func(ctx context.Context) error { return calltest.Sleep(ctx, time.Second) })
		pods := calltest.Pods(4)
		pods[0].Priority = 1
		pods[1].Priority = 1
		if err := g.Update(pods); err != nil {
			t.Fatal(err)
		}
		callsAtPod(g, 60, time.Minute, noFault)
		grouptest.Trip(g, "pod-2")
		grouptest.Trip(g, "pod-3")
		if n := callsAtPod(g, 40, 20*ms, noFault); n < 14 {
			t.Errorf("the pod got %d of 40 calls, want about half", n)
		}
	})
}
