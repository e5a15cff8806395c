package retry_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// ends runs a hedged call. The given attempt ends as how says, and the other one runs until
// it is cancelled. ends returns the recovered panic, and whether the call's goroutine
// continued.
func ends(t *testing.T, attempt int, how func()) (recovered any, wentOn bool) {
	t.Helper()
	running := 0
	var mu sync.Mutex
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			mu.Lock()
			defer mu.Unlock()
			if running > 0 {
				t.Errorf("%d attempts are still running", running)
			}
		}()
		defer func() { recovered = recover() }()
		_ = retry.Do(t.Context(), hedged(), func(ctx context.Context) error {
			mu.Lock()
			running++
			mu.Unlock()
			defer func() {
				mu.Lock()
				running--
				mu.Unlock()
			}()
			if attempts.Of(ctx).Number() == attempt {
				time.Sleep(15 * ms)
				how()
			}
			<-ctx.Done()
			time.Sleep(ms)
			return ctx.Err()
		})
		wentOn = true
	}()
	<-done
	return recovered, wentOn
}

// TestPanics checks that a panic of either attempt reaches the caller's goroutine once the
// other attempt has ended, and so does runtime.Goexit.
func TestPanics(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		boom := errors.New("boom")
		got, wentOn := ends(t, 1, func() { panic(boom) })
		if got != boom || wentOn {
			t.Errorf("a panic of the first attempt is recovered as %v", got)
		}
		got, wentOn = ends(t, 2, func() { panic(boom) })
		err, ok := got.(error)
		if !ok || wentOn || !errors.Is(err, boom) || !strings.Contains(err.Error(), "boom") || !strings.Contains(err.Error(), "race_test.go") {
			t.Errorf("a panic of the hedge is recovered as %v", got)
		}
		if got, _ := ends(t, 2, func() { panic("no error") }); !strings.HasPrefix(fmt.Sprint(got), "no error\n") || errors.Unwrap(got.(error)) != nil {
			t.Errorf("a panic of the hedge is recovered as %v", got)
		}
		for _, attempt := range []int{1, 2} {
			if got, wentOn := ends(t, attempt, runtime.Goexit); got != nil || wentOn {
				t.Errorf("attempt %d ended its goroutine: recovered %v, went on %v", attempt, got, wentOn)
			}
		}
	})
}

// TestHedgesAreBoundedByTheBudget checks that hedges have the same limit as retries: with
// less than a token, chance decides, and the debt is repaid first.
func TestHedgesAreBoundedByTheBudget(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := hedged()
		p.Budget = retry.NewBudget(retry.BudgetConfig{Ratio: .1, Burst: 2})
		hedges := 0
		for range 1000 {
			hedges += len(play(t.Context(), p, step{50 * ms, nil}).began) - 1
		}
		if hedges < 90 || hedges > 103 {
			t.Errorf("1000 slow calls were hedged %d times, want about 100", hedges)
		}
	})
}

// TestHedgeAfterTheObservedTail checks that, without a Delay, the hedge is sent after the
// 95th percentile of the latency of first attempts. That includes attempts that succeeded,
// and those that a hedge cut off, which would have taken even longer.
func TestHedgeAfterTheObservedTail(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := hedged()
		p.Hedge = &retry.Hedge{}
		p.Budget = retry.NewBudget(retry.BudgetConfig{Ratio: 1, Burst: 1e6})
		for i := range quantile.Warmup {
			if got := play(t.Context(), p, step{20 * ms, nil}, step{time.Second, nil}); len(got.began) > 1 {
				t.Fatalf("call %d was hedged", i)
			}
		}
		got := play(t.Context(), p, step{80 * ms, nil}, step{time.Second, nil})
		if !slices.Equal(got.began, []time.Duration{0, 20 * ms}) {
			t.Errorf("attempts at %v, want the hedge after 20 ms", got.began)
		}
		// Every tenth attempt is slow, and its hedge wins. The delay rises until only
		// one call in twenty is hedged, so it exceeds what the fast attempts take.
		late := 0
		for i := range 4000 {
			first := step{20 * ms, nil}
			if i%10 == 0 {
				first.takes = 500 * ms
			}
			if got = play(t.Context(), p, first, step{20 * ms, nil}); i >= 3000 && got.took > 60*ms {
				late++
			}
		}
		if late < 20 {
			t.Errorf("%d of a hundred slow calls waited long for their hedge; the delay did not rise", late)
		}
	})
}

func TestShortestObservedDelay(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := hedged()
		p.Hedge = &retry.Hedge{}
		for range quantile.Warmup {
			play(t.Context(), p, step{ms / 10, nil})
		}
		if got := play(t.Context(), p, step{50 * ms, nil}); len(got.began) < 2 || got.began[1] != retry.ShortestDelay {
			t.Errorf("attempts at %v, want the hedge after %v", got.began, retry.ShortestDelay)
		}
		p.Hedge = &retry.Hedge{Delay: ms / 4} // a given delay is used as it is
		if got := play(t.Context(), p, step{50 * ms, nil}); len(got.began) < 2 || got.began[1] != ms/4 {
			t.Errorf("attempts at %v, want the hedge after .25 ms", got.began)
		}
	})
}

// closer is a value that must be closed.
type closer struct{ closed int }

func (c *closer) Close() error { c.closed++; return nil }

// TestLosingValueIsClosed checks that the value of a successful attempt is closed if the
// caller does not get it. A value that came with an error is not closed.
func TestLosingValueIsClosed(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		for _, tc := range []struct {
			first error
			want  [2]int
		}{{nil, [2]int{1, 0}}, {errDown, [2]int{0, 0}}} {
			var made [2]closer
			got, err := retry.Value(t.Context(), hedged(), func(ctx context.Context) (*closer, error) {
				n := attempts.Of(ctx).Number()
				if n == 1 {
					time.Sleep(50 * ms) // ignores its context and succeeds although it has lost
					return &made[0], tc.first
				}
				return &made[1], nil
			})
			if err != nil || got != &made[1] || [2]int{made[0].closed, made[1].closed} != tc.want {
				t.Errorf("got %p, %v; closed %+v", got, err, made)
			}
		}
	})
}

// TestReturnedValueIsNotClosed checks that the value that the caller gets is not closed, nor is a
// nil one, and that the value of a hedge is closed if the first attempt panics.
func TestReturnedValueIsNotClosed(t *testing.T) {
	var made closer
	for _, tc := range []struct {
		name   string
		first  *closer
		panics bool
		closed int
	}{{"the same", &made, false, 0}, {"nil", nil, false, 0}, {"a panic", nil, true, 1}} {
		virtualtime.Test(t, func(t *testing.T) {
			made = closer{}
			defer func() {
				if v := recover(); (v != nil) != tc.panics || made.closed != tc.closed {
					t.Errorf("%s: panic %v, closed %d times", tc.name, v, made.closed)
				}
			}()
			_, _ = retry.Value(t.Context(), hedged(), func(ctx context.Context) (*closer, error) {
				if attempts.Of(ctx).Number() > 1 {
					return &made, nil
				}
				time.Sleep(50 * ms)
				if tc.panics {
					panic("oh")
				}
				return tc.first, nil
			})
		})
	}
}

// TestHooksOfAHedge checks that hooks are called for both attempts, and that a hedge is
// recognised by HedgedAfter.
func TestHooksOfAHedge(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var told []string
		tell := func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			told = append(told, fmt.Sprintf(format, args...))
		}
		p := hedged()
		p.Hooks = retry.Hooks{
			AttemptStart: func(ctx context.Context, a retry.Attempt) context.Context {
				tell("begin %d %v", a.Number, a.HedgedAfter)
				return ctx
			},
			AttemptEnd: func(ctx context.Context, a retry.Attempt, err error) {
				tell("end %d %v %v %v", a.Number, a.HedgedAfter, err, context.Cause(ctx))
			},
			CallEnd: func(_ context.Context, c retry.CallInfo) { tell("call %d %v %v", c.Attempts, c.Err, c.Took) },
		}
		play(t.Context(), p, step{50 * ms, nil}, step{5 * ms, nil})
		if want := []string{
			"begin 1 0s", "begin 2 10ms", "end 2 10ms <nil> <nil>",
			"end 1 0s context canceled " + retry.ErrSuperseded.Error(), "call 2 <nil> 15ms",
		}; !slices.Equal(told, want) {
			t.Errorf("told\n%q, want\n%q", told, want)
		}
	})
}

// TestHedgeAllocations checks what a call allocates: only the Policy without a Hedge, and
// no goroutine if it has a Hedge but is fast enough.
func TestHedgeAllocations(t *testing.T) {
	if testenv.RaceDetector {
		t.Skip("the race detector allocates")
	}
	ctx := t.Context()
	for _, tc := range []struct {
		name  string
		hedge *retry.Hedge
		most  float64
	}{{"none", nil, 1}, {"learning", &retry.Hedge{}, 12}, {"fast", &retry.Hedge{Delay: time.Hour}, 12}} {
		p := hedged()
		p.Hedge = tc.hedge
		if n := testing.AllocsPerRun(500, func() { _ = retry.Do(ctx, p, func(context.Context) error { return nil }) }); n > tc.most {
			t.Errorf("%s: %v allocations, want %v at most", tc.name, n, tc.most)
		}
	}
}
