package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
)

// A call that waits alone backs off for seconds between its probes. It must still find a server that
// returns shortly before the wait ends.
func TestSingleCallProbesBeforeItsWaitEnds(t *testing.T) {
	for _, fault := range []string{"refused", "503"} {
		for _, maxWait := range []time.Duration{0, 5 * time.Second} {
			t.Run(fmt.Sprint(fault, "/", maxWait), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					outage := cmp.Or(maxWait, 10*time.Second) - 600*time.Millisecond
					for range 20 {
						g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: withTimeout, Queue: failover.QueueConfig{MaxWait: maxWait}})
						began := time.Now()
						err := g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
							if time.Since(began) < outage {
								return serverFaults[fault](ctx)
							}
							return nil
						})
						if err != nil {
							t.Fatalf("an outage of %v failed the call: %v", outage, err)
						}
					}
				})
			})
		}
	}
}
