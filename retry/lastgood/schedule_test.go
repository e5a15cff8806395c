package lastgood

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestCallerGetsALoadAndAResultBeforeItWaits takes the steps of fetch one by one, so that the
// response to a cancelled load can arrive between them.
func TestCallerGetsALoadAndAResultBeforeItWaits(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		respond := make(chan struct{})
		c, _ := New(func(context.Context, int) (int, error) {
			<-respond
			return 7, nil
		}, usual)
		departed, leave := context.WithCancel(t.Context())
		go c.Get(departed, 0)
		synctest.Wait()
		leave()
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		w := newCaller[int](ctx, began, defaultMaxWait)
		c.mu.Lock()
		f := c.join(0, w)
		c.mu.Unlock()
		close(respond)
		synctest.Wait()

		r := c.awaitLoad(0, f, w)
		if took := time.Since(began); r.value != 7 || took != 0 {
			t.Errorf("got %+v after %v, want 7 at once", r, took)
		}
	})
}

// yielding is the context of a caller on a busy machine: other goroutines run whenever it is used.
type yielding struct {
	context.Context
	yields int
}

func (c yielding) Done() <-chan struct{} {
	for range c.yields {
		runtime.Gosched()
	}
	return c.Context.Done()
}

// racingRead is a Get, which may follow a Forget. It has no deadline that could hide a hang.
type racingRead struct {
	Gap              time.Duration // since the previous read
	CancelAfter      time.Duration // 0 means never
	Yields           int
	FailFast, Forget bool
}

// racingLoad is how a load ends.
type racingLoad struct {
	After          time.Duration
	Err            error
	IgnoresContext bool
}

func TestEveryGetReturns(t *testing.T) {
	// There are only a few durations, so that many events happen in the same instant.
	durations := rapid.SampledFrom([]time.Duration{0, defaultMaxWait, 2 * defaultMaxWait, sec})
	loads := rapid.Custom(func(t *rapid.T) racingLoad {
		return racingLoad{
			After:          durations.Draw(t, "after"),
			Err:            rapid.SampledFrom([]error{nil, nil, errDown, errGone}).Draw(t, "error"),
			IgnoresContext: rapid.Bool().Draw(t, "ignoresContext"),
		}
	})
	reads := rapid.Custom(func(t *rapid.T) racingRead {
		return racingRead{
			Gap:         durations.Draw(t, "gap"),
			CancelAfter: durations.Draw(t, "cancelAfter"),
			Yields:      rapid.SampledFrom([]int{0, 3, 30}).Draw(t, "yields"),
			FailFast:    rapid.Bool().Draw(t, "failFast"),
			Forget:      rapid.IntRange(0, 4).Draw(t, "forget") == 4,
		}
	})
	property.Check(t, func(rt *rapid.T) {
		config := usual
		config.FreshFor = durations.Draw(rt, "freshFor")
		config.StaleFor = durations.Draw(rt, "staleFor")
		drawnLoads := rapid.SliceOfN(loads, 5, 20).Draw(rt, "loads")
		drawnReads := rapid.SliceOfN(reads, 50, 150).Draw(rt, "reads")

		var blocked int32
		virtualtime.Test(t, func(t *testing.T) {
			blocked = blockedReads(t.Context(), config, drawnLoads, drawnReads)
		})
		if blocked > 0 {
			rt.Fatalf("%d reads are still blocked after an hour", blocked)
		}
	})
}

// blockedReads returns how many reads have not returned an hour after the last one has begun.
func blockedReads(ctx context.Context, config Config, loads []racingLoad, reads []racingRead) int32 {
	var begun, blocked atomic.Int32
	c, _ := New(func(ctx context.Context, key int) (int, error) {
		l := loads[int(begun.Add(1))%len(loads)]
		if l.IgnoresContext {
			ctx = context.WithoutCancel(ctx)
		}
		if err := sleep(ctx, l.After); err != nil {
			return 0, err
		}
		return key, l.Err
	}, config)
	get := func(r racingRead) {
		defer blocked.Add(-1)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		if r.CancelAfter > 0 {
			time.AfterFunc(r.CancelAfter, cancel)
		}
		if r.FailFast {
			ctx = retry.WithFailFast(ctx)
		}
		c.Get(yielding{ctx, r.Yields}, 0)
	}
	for _, r := range reads {
		time.Sleep(r.Gap)
		if r.Forget {
			c.Forget(0)
		}
		blocked.Add(1)
		go get(r)
	}
	time.Sleep(time.Hour)
	return blocked.Load()
}
