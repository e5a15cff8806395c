package overload

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

// afterAHang makes 50 calls a second with a deadline of 2 s, from some replicas in turn. The server takes
// the usual latency for 25 s, hangs for 20 s, and then takes what back returns. The result is the number
// of failures among the 1,000 calls that begin from 5 s after the hang.
func afterAHang(t *testing.T, replicas int, usual time.Duration, back func() time.Duration) int {
	var groups []*failover.Group
	for range replicas {
		groups = append(groups, calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}}))
	}
	begin := time.Now().Add(25 * time.Second)
	end := begin.Add(20 * time.Second)
	serve := func(ctx context.Context, _ failover.Endpoint) error {
		switch now := time.Now(); {
		case now.Before(begin):
			return calltest.Sleep(ctx, vary(usual))
		case now.Before(end):
			return calltest.Sleep(ctx, time.Hour)
		}
		return calltest.Sleep(ctx, back())
	}
	var calls, failed atomic.Int64
	calltest.Failures(3500, 20*ms, 2*time.Second, func(ctx context.Context) error {
		counts := time.Since(end) >= 5*time.Second
		err := groups[int(calls.Add(1))%replicas].Do(ctx, serve)
		if counts && err != nil {
			failed.Add(1)
		}
		return err
	})
	return int(failed.Load())
}

func TestCallsSucceedSoonAfterAHang(t *testing.T) {
	for _, usual := range []time.Duration{750 * ms, 50 * ms} {
		calltest.InVirtualTime(t, fmt.Sprint(usual, " before and 750ms after it"), func(t *testing.T) {
			if failed := afterAHang(t, 1, usual, func() time.Duration { return vary(750 * ms) }); failed > 20 {
				t.Errorf("%d of 1,000 calls have failed", failed)
			}
		})
	}
}

// The server can now serve a fifth of the calls, and also works on those that were abandoned. Replicas
// raise their limits at the same time, so they can briefly overshoot.
func TestAServerThatIsWeakerAfterAHangIsNotFlooded(t *testing.T) {
	for replicas, most := range map[int]int64{1: 15, 5: 80} {
		calltest.InVirtualTime(t, fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			var server calltest.FIFOServer
			var late atomic.Int64
			failed := afterAHang(t, replicas, 750*ms, func() time.Duration {
				latency := 400*ms + server.Occupy(vary(100*ms))
				if latency > 2*time.Second {
					late.Add(1)
				}
				return latency
			})
			if late.Load() > most {
				t.Errorf("%d requests have met a queue that outlasts the deadline", late.Load())
			}
			if served := 1000 - failed; served < 120 {
				t.Errorf("%d calls have succeeded, and the server can serve 200", served)
			}
		})
	}
}
