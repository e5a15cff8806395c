package lastgood

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

var hangs = response{after: time.Hour}

func TestFailedLoads(t *testing.T) {
	fails := response{sec, errDown}
	playAll(t, map[string]timeline{
		"the caller with the most time repeats the load for all": {
			[]response{fails, {after: sec}},
			[]event{{want: "down failed 1s"}, {at: 100 * ms, want: "2 shared 1.9s"}, {at: 200 * ms, want: "2 loaded 1.8s"}},
		},
		"a caller takes the third failure on its behalf": {
			[]response{fails, fails, fails, fails},
			[]event{
				{want: "down failed 1s"}, {at: 100 * ms, want: "down failed 3.9s"}, {at: 200 * ms, want: "down failed 3.8s"},
				{at: 300 * ms, want: "down failed 2.7s"}, {at: 400 * ms, want: "down failed 1.6s"},
			},
		},
		"or the first if it fails fast": {
			[]response{{100 * ms, errDown}, {100 * ms, errDown}},
			[]event{{want: "down failed 100ms"}, {at: 10 * ms, failFast: true, want: "down failed 190ms"}, {at: 20 * ms, failFast: true, want: "down failed 180ms"}},
		},
		"a load that fails fast fails no other caller": {
			[]response{{after: sec}, {err: errDown}},
			[]event{{want: "1 loaded 1s"}, {at: 100 * ms, want: "1 shared 900ms"}, {at: 200 * ms, failFast: true, want: "down failed 250ms"}},
		},
		"a caller whose load fails still gets the value of a slower one": {
			[]response{{after: 3 * sec}, {err: errDown}},
			[]event{{want: "1 loaded 3s"}, {at: 100 * ms, timeout: 8 * sec, want: "1 shared 2.9s"}},
		},
	})
}

func TestSlowLoads(t *testing.T) {
	playAll(t, map[string]timeline{
		"the latest of similar callers overtakes for all": {
			[]response{hangs, {after: 100 * ms}},
			[]event{{want: "2 shared 3.1s"}, {at: sec, timeout: 8 * sec, want: "2 shared 2.1s"}, {at: 2 * sec, timeout: 8 * sec, want: "2 loaded 1.1s"}},
		},
		"the third load waits twice as long": {
			[]response{hangs, hangs, {}},
			[]event{{want: "3 shared 7s"}, {at: sec, timeout: 8 * sec, want: "3 loaded 6s"}, {at: 2 * sec, timeout: 8 * sec, want: "3 shared 5s"}},
		},
		"the second of three is replaced after half of its caller's time": {
			[]response{hangs, hangs, hangs, {}},
			[]event{
				{timeout: 100 * sec, want: "4 shared 46s"}, {at: sec, want: "4 shared 45s"},
				{at: 17 * sec, timeout: 40 * sec, want: "4 shared 29s"}, {at: 38 * sec, timeout: 10 * sec, want: "4 loaded 8s"},
			},
		},
		"a caller that fails fast has a place of its own": {
			[]response{hangs, hangs, hangs, {err: errDown}},
			[]event{
				{timeout: 42 * sec, want: "context deadline exceeded failed 42s"}, {at: sec, timeout: 40 * sec, want: "context deadline exceeded failed 40s"},
				{at: 12 * sec, timeout: 28 * sec, want: "context deadline exceeded failed 28s"}, {at: 30 * sec, failFast: true, want: "down failed 250ms"},
			},
		},
		"a load with little time does not delay a caller with much": {
			[]response{{after: sec}, {after: sec}, {after: sec}},
			[]event{
				{timeout: 200 * ms, want: "context deadline exceeded failed 200ms"}, {at: 10 * ms, want: "3 loaded 1.19s"},
				{at: 100 * ms, timeout: 200 * ms, want: "context deadline exceeded failed 200ms"},
			},
		},
		"forgotten loads count against the limit": {
			[]response{{after: sec}, {after: sec}, {after: sec}, {after: sec}},
			[]event{
				{want: "1 loaded 1s"}, {at: 10 * ms}, {at: 20 * ms, want: "2 loaded 1s"}, {at: 30 * ms}, {at: 40 * ms, want: "3 loaded 1s"},
				{at: 50 * ms}, {at: 60 * ms, want: "4 shared 1.94s"}, {at: 70 * ms}, {at: 80 * ms, want: "4 loaded 1.92s"},
			},
		},
	})
}

func TestLoadsThatIgnoreTheirContext(t *testing.T) {
	stuck := response{time.Hour, errDown}
	playAllWith(t, ignoreContext, map[string]timeline{
		"they count for 2 s after their cancellation": {
			[]response{stuck, stuck, stuck, {}},
			[]event{
				{timeout: sec, want: "4 shared 1h0m0s"}, {at: 1100 * ms, timeout: 200 * ms, want: "4 shared 1h0m0s"},
				{at: 1400 * ms, timeout: 200 * ms, want: "4 shared 1h0m0s"}, {at: 2 * sec, want: "4 loaded 1s"},
			},
		},
		"refreshes do not block their key either": {
			[]response{{}, stuck, stuck, stuck, {}},
			[]event{
				first, {at: 6 * sec, want: "1 stale 250ms"}, {at: 37 * sec, want: "1 stale 250ms"},
				{at: 68 * sec, timeout: sec, want: "5 shared 1h0m0s"}, {at: 70 * sec, want: "5 loaded 0s"},
			},
		},
		"a late value is stored": {
			[]response{{after: 10 * sec}},
			[]event{{timeout: sec, want: "1 loaded 10s"}, {at: 11 * sec, want: "1 fresh 0s"}},
		},
		"but not over a newer one": {
			[]response{{after: 10 * sec}, {}},
			[]event{{timeout: sec, want: "2 shared 10s"}, {at: 8 * sec, want: "2 loaded 0s"}, {at: 11 * sec, want: "2 fresh 0s"}},
		},
		"nor after Forget": {
			[]response{{after: 10 * sec}, {}},
			[]event{{timeout: sec, want: "1 loaded 10s"}, {at: 8 * sec}, {at: 11 * sec, want: "2 loaded 0s"}},
		},
	})
}

// A load takes 400 ms, and all callers but one are cancelled after 100 ms, without a deadline.
func TestCallersThatLeaveDoNotStarveOneThatStays(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, _ := New(func(ctx context.Context, key int) (int, error) { return key, sleep(ctx, 400*ms) }, Config{FreshFor: time.Hour})
		var all sync.WaitGroup
		all.Go(func() {
			for range 200 {
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(100*ms, cancel)
				all.Go(func() { c.Get(ctx, 0) })
				time.Sleep(30 * ms)
			}
		})
		time.Sleep(ms)
		began := time.Now()
		if _, _, err := c.Get(t.Context(), 0); err != nil || time.Since(began) > sec {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
		all.Wait()
	})
}

// The server has one core, and a load needs it for 600 ms of the callers' second. Overtaking makes
// the first loads miss their deadlines, but must not keep the key from ever getting a value.
func TestLoadsThatSlowEachOtherDownAreSpacedOut(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var running, failed atomic.Int64
		c, _ := New(func(ctx context.Context, key int) (int, error) {
			running.Add(1)
			defer running.Add(-1)
			for work := 600 * ms; work > 0; work -= 10 * ms / time.Duration(running.Load()) {
				if err := sleep(ctx, 10*ms); err != nil {
					return 0, err
				}
			}
			return key, nil
		}, Config{FreshFor: time.Hour})
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), sec)
				defer cancel()
				if _, _, err := c.Get(ctx, 0); err != nil {
					failed.Add(1)
				}
			})
			time.Sleep(10 * ms)
		}
		all.Wait()
		if n := failed.Load(); n > 150 {
			t.Errorf("%d of 1000 reads have failed", n)
		}
	})
}

func TestAPanicReachesOnlyItsOwnCaller(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, _ := New(func(context.Context, int) (int, error) {
			time.Sleep(sec)
			panic(errPanic)
		}, usual)
		var panics, failures atomic.Int32
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				defer func() {
					if recover() == errPanic {
						panics.Add(1)
					}
				}()
				if _, _, err := c.Get(t.Context(), 0); errors.Is(err, errPanicked) {
					failures.Add(1)
				}
			})
		}
		all.Wait()
		if panics.Load() != 4 || failures.Load() != 96 || len(c.flights) != 0 {
			t.Errorf("%d panics, %d failures and %d flights", panics.Load(), failures.Load(), len(c.flights))
		}
	})
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
