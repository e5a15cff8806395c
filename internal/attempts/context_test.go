package attempts

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestBounded checks that the context behaves like that of context.WithTimeoutCause, for any order
// and timing of method calls.
func TestBounded(t *testing.T) {
	type key struct{}
	for name, ask := range map[string]func(ctx context.Context){
		"nobody":             func(context.Context) {},
		"one who waits":      func(ctx context.Context) { ctx.Done() },
		"one who looks":      func(ctx context.Context) { _ = ctx.Err() },
		"a further context":  func(ctx context.Context) { _, cancel := context.WithCancel(ctx); cancel() },
		"one with a timeout": func(ctx context.Context) { _, cancel := context.WithTimeout(ctx, time.Hour); cancel() },
	} {
		for _, end := range []string{"its time", "the caller's time", "the caller", "End"} {
			t.Run(name+", ended by "+end, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					parent, cancel := context.WithTimeout(context.WithValue(t.Context(), key{}, 7), time.Minute)
					defer cancel()
					d := time.Second
					if end == "the caller's time" {
						d = time.Hour
					}
					b, own := Of(parent).Begin(parent, parent, 1, d, clock.Now())
					defer own.End()
					want, stop := context.WithTimeoutCause(parent, d, ErrTimeout)
					defer stop()
					ask(b)
					time.Sleep(d/2 - 1)
					if end == "its time" && b.Err() != nil || b.Value(key{}) != 7 {
						t.Errorf("too early: %v", b.Err())
					}
					switch end {
					case "the caller":
						cancel()
					case "End":
						own.End()
						stop()
					}
					time.Sleep(d)
					x, _ := b.Deadline()
					y, _ := want.Deadline()
					if b.Err() != want.Err() || !errors.Is(context.Cause(b), context.Cause(want)) || !x.Equal(y) {
						t.Errorf("%v by %v at %v; want %v by %v at %v", b.Err(), context.Cause(b), x, want.Err(), context.Cause(want), y)
					}
					<-b.Done()
				})
			})
		}
	}
	if n := testing.AllocsPerRun(100, func() {
		_, own := Of(t.Context()).Begin(t.Context(), t.Context(), 1, time.Hour, clock.Now())
		own.End()
	}); n > 1 {
		t.Errorf("%v allocations", n)
	}
}

// TestOneContext checks that a probe which is a retry and has a timeout has one context for all of
// that, and that a call made within it leaves that context alone.
func TestOneContext(t *testing.T) {
	call := t.Context()
	if n := testing.AllocsPerRun(100, func() {
		_, own := Of(call).Begin(call, WithProbe(call), 3, time.Hour, clock.Now())
		own.End()
	}); n > 1 {
		t.Errorf("%v allocations", n)
	}
	for name, timeout := range map[string]time.Duration{"bounded": time.Hour, "endless": 0} {
		ctx, own := Of(call).Begin(call, WithProbe(call), 3, timeout, clock.Now())
		if !IsProbe(ctx, call) || Of(ctx).Number() != 3 || Of(ctx).Previous() != 2 {
			t.Errorf("%s: probe %v, attempt %d after %d others", name, IsProbe(ctx, call), Of(ctx).Number(), Of(ctx).Previous())
		}
		within, its := Of(ctx).Begin(ctx, ctx, 2, time.Minute, clock.Now())
		its.End()
		if ctx.Err() != nil || within.Err() == nil || Of(ctx).Number() != 3 || Of(within).Previous() != 3 || IsProbe(within, ctx) {
			t.Errorf("%s: the call within it is not a call of its own", name)
		}
		if _, without, ok := own.Bounded(); ok != (timeout > 0) || ok && (!IsProbe(without, call) || Of(without).Number() != 3) {
			t.Errorf("%s: without its timeout the attempt is another one", name)
		}
	}
}

// TestConcurrentDone checks that concurrent calls to Done, also while the attempt ends, return the
// same channel.
func TestConcurrentDone(t *testing.T) {
	for range 1000 {
		ctx, own := Of(t.Context()).Begin(t.Context(), t.Context(), 1, time.Hour, clock.Now())
		var done [2]<-chan struct{}
		var all sync.WaitGroup
		all.Go(func() { done[0] = ctx.Done() })
		all.Go(own.End)
		all.Go(func() { done[1] = ctx.Done() })
		all.Wait()
		if done[0] != done[1] || done[0] != ctx.Done() || ctx.Err() != context.Canceled {
			t.Fatalf("they wait for %v, and it has ended with %v", done, ctx.Err())
		}
	}
}
