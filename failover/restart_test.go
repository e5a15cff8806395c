package failover_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestLoneEndpointRestarts checks that the only endpoint is found to be back within a second if
// nothing listened there.
func TestLoneEndpointRestarts(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, grouptest.Quick("a"))
		for i := range 1100 {
			_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
				if i < 1000 {
					return grouptest.ErrClosedPort
				}
				return nil
			})
			time.Sleep(10 * time.Millisecond)
		}
		if opened(t, g, "a") {
			t.Error("a second after the endpoint was back, its breaker is open")
		}
	})
}

// TestReplicasRestart restarts the replicas of a service one after the other, each for a while and
// soon after the one before. No call may fail, since all but one are always there, and nothing can
// be sent to that one.
func TestReplicasRestart(t *testing.T) {
	for _, replicas := range []int{2, 3} {
		for _, down := range []time.Duration{100 * ms, 300 * ms, time.Second, 5 * time.Second} {
			for _, gap := range []time.Duration{0, 20 * ms, 100 * ms, 300 * ms, time.Second} {
				for _, every := range []time.Duration{5 * ms, 100 * ms} {
					t.Run(fmt.Sprintf("%d, %v each, %v apart, a call every %v", replicas, down, gap, every), func(t *testing.T) {
						virtualtime.Test(t, func(t *testing.T) {
							g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b"}, {Name: "c"}}[:replicas]})
							began := time.Now()
							end := 3*time.Second + time.Duration(replicas)*(down+gap)
							for time.Since(began) < end {
								time.Sleep(every)
								if err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
									turn := time.Duration(e.Name[0]-'a') * (down + gap)
									if at := time.Since(began) - time.Second - turn; at >= 0 && at < down {
										return grouptest.ErrClosedPort
									}
									time.Sleep(ms)
									return nil
								}); err != nil {
									t.Fatalf("after %v: %v", time.Since(began), err)
								}
							}
						})
					})
				}
			}
		}
	}
}
