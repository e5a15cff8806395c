package failover_test

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry/priority"
)

// TestSpilloverPrefersHigherCriticality has one endpoint fail all calls, while another has a small
// concurrency limit and three calls in flight. Sheddable calls leave the remaining capacity to
// others.
func TestSpilloverPrefersHigherCriticality(t *testing.T) {
	s := upstream.NewService("svc")
	g := grouptest.New(t, failover.Config{Cluster: clustertest.Of(s), Endpoints: []failover.Endpoint{{Name: "near"}, {Name: "far", Zone: "far", Priority: 1}}})
	call := func(c priority.Class) error {
		return g.Do(priority.With(t.Context(), c), func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "near" {
				return grouptest.ErrDown
			}
			return nil
		})
	}
	wants(t, g, true, []string{"near"}) // the limit starts from the usual concurrency
	far, now := s.Endpoint("far"), clock.Now()
	for range 3 {
		if _, no := far.Acquire(now, far.Advice(), upstream.Request{Timeout: time.Second}); no != limiter.None {
			t.Fatal("there is no room for three")
		}
	}
	for range 100 {
		if call(priority.Sheddable) == nil {
			t.Fatal("a sheddable call has taken the room of others")
		}
	}
	for _, c := range []priority.Class{priority.Critical, priority.CriticalPlus} {
		if err := call(c); err != nil {
			t.Errorf("a %v call: %v", c, err)
		}
	}
}
