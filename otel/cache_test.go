package otel_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/lastgood"
)

func TestCacheResultsAreCounted(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		g := l.group(func(*failover.Config) {}, "a")
		c := lastgood.Config{FreshFor: time.Second, StaleFor: time.Hour, Definitive: func(error) bool { return false }}
		l.InstrumentCache("svc", &c)
		var fault error
		cache, _ := lastgood.New(func(ctx context.Context, _ int) (int, error) {
			return 1, g.Do(ctx, func(context.Context, failover.Endpoint) error { return fault })
		}, c)
		cache.Get(t.Context(), 0)
		cache.Get(t.Context(), 0)
		fault = retry.Permanent(errDown)
		time.Sleep(time.Second)
		cache.Get(t.Context(), 0)
		got := l.metrics()
		for _, source := range []string{"loaded", "fresh", "stale"} {
			if n := got["cache.result{outcome="+source+" service=svc}"]; n != "1 {result}" {
				t.Errorf("%s is %q", source, n)
			}
		}
		if got["client.call.failure{error.type=_OTHER service=svc}"] != "1 {call}" {
			t.Errorf("the stale value hides the failure: %v", got)
		}
	})
}

func TestSupersededCallInTheQueueIsNoError(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		g := l.group(func(c *failover.Config) { c.Queue.MaxWait = time.Minute; c.Retry.MaxAttempts = 0 }, "a")
		ctx, cancel := context.WithCancelCause(t.Context())
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() { g.Do(ctx, func(context.Context, failover.Endpoint) error { return io.ErrUnexpectedEOF }) })
			time.Sleep(100 * time.Millisecond)
		}
		cancel(retry.ErrSuperseded)
		all.Wait()
		calls := slices.DeleteFunc(l.spans(), func(line string) bool { return !strings.HasPrefix(line, "murmuration.call error.type=superseded") })
		if len(calls) != 10 {
			t.Errorf("%d of 10 calls are superseded in\n%s", len(calls), strings.Join(l.spans(), "\n"))
		}
	})
}
