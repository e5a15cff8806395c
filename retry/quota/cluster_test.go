package quota_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// callLog records the times of admitted calls, as a provider would. It is safe for concurrent use.
type callLog struct {
	mu    sync.Mutex
	times []time.Time
}

// call makes a call that can wait for the given time.
func (c *callLog) call(l *quota.Limiter, maxWait time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	if err := l.Wait(ctx); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.times = append(c.times, time.Now())
	return nil
}

// burst starts n calls a millisecond apart, and returns the errors of the rejected ones.
func (c *callLog) burst(l *quota.Limiter, n int, maxWait time.Duration) []error {
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range errs {
		calls.Go(func() { errs[i] = c.call(l, maxWait) })
		time.Sleep(time.Millisecond)
	}
	calls.Wait()
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

// peak returns the most calls in any sliding window, which no fixed window exceeds.
func (c *callLog) peak(window time.Duration) (most int) {
	first := 0
	for last, at := range c.times {
		for at.Sub(c.times[first]) >= window {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// TestFleetAdmitsBurstsWithinTheLimit has the members of an idle fleet make bursts. Then one member
// uses all that it gets, and the others spend their savings when the provider's window is full.
func TestFleetAdmitsBurstsWithinTheLimit(t *testing.T) {
	const (
		size      = 4
		burstSize = 10
		tolerance = 1.005 // for the calls that members send before their reports arrive
	)
	limit := quota.Limit{Count: 2000, Per: 5 * time.Minute} // Each member can save one burst.
	live.InFleet(t, size, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		var limiters []*quota.Limiter
		for _, m := range members {
			limiters = append(limiters, openLimiter(t, m, "api", limit))
		}
		var provider callLog
		for _, tc := range []struct {
			calls   int
			maxWait time.Duration
		}{
			{2 * burstSize, 3 * time.Second}, // Half of them wait for the first allocation.
			{burstSize, 50 * time.Millisecond},
		} {
			for i, l := range limiters {
				time.Sleep(10 * time.Second)
				if errs := provider.burst(l, tc.calls, tc.maxWait); len(errs) > 0 {
					t.Errorf("member %d rejected %d of %d calls: %v", i, len(errs), tc.calls, errs[0])
				}
			}
		}

		for end := time.Now().Add(limit.Per * 3 / 4); time.Now().Before(end); {
			provider.burst(limiters[0], 2*burstSize, time.Second)
			time.Sleep(100 * time.Millisecond)
		}
		for _, l := range limiters[1:] {
			if errs := provider.burst(l, 5*burstSize, time.Second); strings.Contains(fmt.Sprint(errs), "respond") {
				t.Errorf("the errors blame healthy aggregators: %v", errs)
			}
		}
		if got := float64(provider.peak(limit.Per)); got > tolerance*limit.Count || got < 0.98*limit.Count {
			t.Errorf("%v calls were admitted in one window, want about %v", got, limit.Count)
		}
	})
}
