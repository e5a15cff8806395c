package lastgood

import (
	"context"
	"fmt"
	"io"
	"log"
	"slices"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// randomRead is a Get, which may follow a Forget.
type randomRead struct {
	Gap                  time.Duration // since the previous read
	Timeout, CancelAfter time.Duration // 0 means never
	FailFast, Forget     bool
}

// randomLoad is a response, and how long the function takes to return after a cancellation.
type randomLoad struct {
	response
	lingers time.Duration
}

// duration draws up to limit, with each order of magnitude about equally likely.
func duration(t *rapid.T, limit time.Duration) time.Duration {
	return limit >> rapid.IntRange(0, 10).Draw(t, "scale") / 8 * time.Duration(rapid.IntRange(4, 8).Draw(t, "eighths"))
}

// sometimes draws a duration in one of n cases, and otherwise returns 0.
func sometimes(t *rapid.T, n int, limit time.Duration) time.Duration {
	if rapid.IntRange(1, n).Draw(t, "case") < n {
		return 0
	}
	return duration(t, limit)
}

// TestConcurrentLoadsAreBounded also checks that each Get ends in time, that none gets a value from
// before a Forget, and that no state is left behind. After the random loads the server is healthy.
func TestConcurrentLoadsAreBounded(t *testing.T) {
	defer log.SetOutput(log.Writer())
	log.SetOutput(io.Discard)
	property.Check(t, func(rt *rapid.T) {
		config := usual
		config.FreshFor = sometimes(rt, 2, 5*sec)
		config.StaleFor = sometimes(rt, 2, time.Minute)
		mayFailFast := rapid.Bool().Draw(rt, "mayFailFast")
		loads := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) randomLoad {
			err := rapid.SampledFrom([]error{nil, errDown, errDown, errGone, errPanic}).Draw(t, "error")
			return randomLoad{response{duration(t, 2*time.Minute), err}, sometimes(t, 4, sec)}
		}), 5, 40).Draw(rt, "loads")
		reads := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) randomRead {
			return randomRead{
				Gap: sometimes(t, 2, 2*sec), Timeout: sometimes(t, 2, 20*sec), CancelAfter: sometimes(t, 4, 20*sec),
				FailFast: mayFailFast && rapid.Bool().Draw(t, "failFast"), Forget: rapid.IntRange(0, 9).Draw(t, "forget") == 9,
			}
		}), 30, 150).Draw(rt, "reads")

		var faults []string
		virtualtime.Test(t, func(*testing.T) { faults = checkReads(config, loads, reads) })
		if len(faults) > 0 {
			rt.Fatal(faults)
		}
	})
}

// checkReads returns the violations of the properties.
func checkReads(config Config, loads []randomLoad, reads []randomRead) (faults []string) {
	var mu sync.Mutex
	var begun, running, peak, forgets int
	locked := func(f func()) {
		mu.Lock()
		defer mu.Unlock()
		f()
	}
	c, _ := New(func(ctx context.Context, _ int) (version int, err error) {
		l := randomLoad{response: response{after: 10 * ms}}
		locked(func() {
			if begun < len(loads) {
				l = loads[begun]
			}
			begun++
			running++
			peak = max(peak, running)
			version = forgets
		})
		defer locked(func() { running-- })
		if err := sleep(ctx, l.after); err != nil {
			time.Sleep(l.lingers)
			return 0, err
		}
		if l.err == errPanic {
			panic(errPanic)
		}
		return version, l.err
	}, config)

	get := func(r randomRead, minVersion int) {
		defer func() {
			if v := recover(); v != nil && v != errPanic {
				panic(v)
			}
		}()
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		if r.CancelAfter > 0 {
			defer time.AfterFunc(r.CancelAfter, cancel).Stop()
		}
		if r.Timeout > 0 {
			ctx, cancel = context.WithTimeout(ctx, r.Timeout)
			defer cancel()
		}
		if r.FailFast {
			ctx = retry.WithFailFast(ctx)
		}
		began := time.Now()
		version, _, err := c.Get(ctx, 0)
		locked(func() {
			if took := time.Since(began); r.Timeout > 0 && took > r.Timeout+sec { // Its load may linger.
				faults = append(faults, fmt.Sprintf("%+v took %v", r, took))
			}
			if err == nil && version < minVersion {
				faults = append(faults, fmt.Sprintf("%+v got a forgotten value", r))
			}
		})
	}
	var all sync.WaitGroup
	for _, r := range reads {
		time.Sleep(r.Gap)
		if r.Forget {
			locked(func() { forgets++ })
			c.Forget(0)
		}
		minVersion := forgets
		all.Go(func() { get(r, minVersion) })
	}
	all.Wait()
	time.Sleep(2 * refreshTimeout)

	mu.Lock()
	defer mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := 3
	if slices.ContainsFunc(reads, func(r randomRead) bool { return r.FailFast }) {
		limit = 4
	}
	if peak > limit {
		faults = append(faults, fmt.Sprintf("%d concurrent loads, want at most %d", peak, limit))
	}
	if running > 0 || len(c.flights) > 0 {
		faults = append(faults, fmt.Sprintf("%d loads and %d flights remain", running, len(c.flights)))
	}
	return faults
}
