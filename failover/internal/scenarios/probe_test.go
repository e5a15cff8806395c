package scenarios

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestFailedProbes checks that a probe which fails keeps the breaker open, whether or not attempts
// have a timeout.
func TestFailedProbes(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Second} {
		virtualtime.Test(t, func(t *testing.T) {
			g, err := failover.New("payments", failover.Config{
				Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{AttemptTimeout: timeout, MaxAttempts: 1},
				Queue: failover.QueueConfig{MaxWait: -1},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			sent := 0
			for range 1000 {
				_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { sent++; return grouptest.ErrDown })
				time.Sleep(10 * time.Millisecond)
			}
			if sent > 50 {
				t.Errorf("timeout %v: %d of 1000 calls were sent to an endpoint that refuses all", timeout, sent)
			}
		})
	}
}

// TestProbeOfTheLastEndpoint checks that an open endpoint which becomes the only one gets the next
// call, if it has been open for long enough.
func TestProbeOfTheLastEndpoint(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		endpoints := []failover.Endpoint{{Name: "a"}, {Name: "b", Priority: 1}}
		g, err := failover.New("payments", failover.Config{Endpoints: endpoints, Retry: retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		for range 30 {
			_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
				return map[string]error{"a": grouptest.ErrDown}[e.Name]
			})
		}
		time.Sleep(3 * time.Second)
		where := func(_ context.Context, e failover.Endpoint) (string, error) { return e.Name, nil }
		if at, err := failover.Value(t.Context(), g, where); at != "b" {
			t.Fatalf("while a is open the call went to %q: %v", at, err)
		}
		if err := g.Update(endpoints[:1]); err != nil {
			t.Fatal(err)
		}
		if _, err := failover.Value(t.Context(), g, where); err != nil {
			t.Error(err)
		}
	})
}
