package quota_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

const callDeadline = 10 * time.Second

// callWithLatency reports whether a call gets its quota and its response within callDeadline.
func callWithLatency(ctx context.Context, l *quota.Limiter, latency time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, callDeadline)
	defer cancel()
	c, err := quota.Begin(ctx, l)
	if err != nil {
		return false
	}
	defer c.End()
	select {
	case <-time.After(latency):
		c.Answered(nil, false)
		return true
	case <-ctx.Done():
		return false
	}
}

// TestCallsStillWaitAfterAHang lets a hang delay the calls in both slots of a fast provider.
func TestCallsStillWaitAfterAHang(t *testing.T) {
	for name, hang := range map[string]time.Duration{"late responses": 9 * time.Second, "no responses": time.Minute} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l := limiter(t, quota.Config{Limit: quota.Limit{Count: 2}})
				for range 20 {
					callWithLatency(t.Context(), l, 50*time.Millisecond)
				}
				for range 2 {
					callWithLatency(t.Context(), l, hang)
				}
				l.AllowN(2)
				time.AfterFunc(callDeadline-500*time.Millisecond, l.Release)
				if !callWithLatency(t.Context(), l, 50*time.Millisecond) {
					t.Error("a call has not waited for a slot that became free in time")
				}
			})
		})
	}
}

// TestReserveFollowsASlowProvider changes the latency while the queue is full. Every call is then
// sent too late, and no response shows the new latency, until the reserve has grown.
func TestReserveFollowsASlowProvider(t *testing.T) {
	const slots = 10
	for name, tc := range map[string]struct{ before, after time.Duration }{
		"always slow":          {3 * time.Second, 3 * time.Second},
		"much slower":          {300 * time.Millisecond, 3 * time.Second},
		"most of the deadline": {4 * time.Second, 6 * time.Second},
		"slow after a hang":    {time.Hour, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l := limiter(t, quota.Config{Limit: quota.Limit{Count: slots}})
				var calls sync.WaitGroup
				var succeeded atomic.Int64
				for at := time.Duration(0); at < 150*time.Second; at += 20 * time.Millisecond {
					latency, counts := tc.after, at >= 90*time.Second
					if at < 30*time.Second {
						latency = tc.before
					}
					calls.Go(func() {
						if callWithLatency(t.Context(), l, latency) && counts {
							succeeded.Add(1)
						}
					})
					time.Sleep(20 * time.Millisecond)
				}
				calls.Wait()
				possible := int64(slots * time.Minute / tc.after)
				t.Logf("%d of %d possible calls succeed in the last minute", succeeded.Load(), possible)
				if succeeded.Load() < possible*3/4 {
					t.Error("want three quarters of them")
				}
			})
		})
	}
}
