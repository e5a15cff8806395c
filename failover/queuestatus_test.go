package failover_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// TestWaitingCallsAreVisible checks that Explain describes the queue of its own group, and that the
// shared service describes the queues of all open groups.
func TestWaitingCallsAreVisible(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := upstream.NewService("svc")
		config := failover.Config{Cluster: clustertest.Of(s)}
		first, second := grouptest.New(t, config), grouptest.New(t, config)
		for _, g := range []*failover.Group{first, second} {
			go func() {
				_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
					return retry.After(grouptest.ErrDown, 5*time.Second)
				})
			}()
			time.Sleep(time.Second)
		}
		x := first.Explain()
		if x.Waiting != 1 || x.WaitReason != inspect.WaitThrottled || x.LongestWait != 2*time.Second {
			t.Errorf("%d calls wait for reason %v, the oldest for %v", x.Waiting, x.WaitReason, x.LongestWait)
		}
		const want = "calls in the wait queue: 1, for up to 2 s, because the server was rejecting requests"
		if !strings.Contains(x.String(), want) {
			t.Errorf("%q does not contain %q", x, want)
		}
		if got := s.QueueStatus(); got.Waiting != 2 || got.Longest != 2*time.Second {
			t.Errorf("with two groups, the status is %+v", got)
		}
		_ = first.Close()
		if got := s.QueueStatus(); got.Waiting != 1 || got.Longest != time.Second {
			t.Errorf("with one group closed, the status is %+v", got)
		}
		_ = second.Close()
		if x := second.Explain(); x.Waiting != 0 || x.WaitReason != 0 || x.LongestWait != 0 {
			t.Errorf("a closed group has waiting calls: %v", x)
		}
	})
}
