package retry_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

func TestHooksInOrder(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var told []string
		tell := func(format string, args ...any) { told = append(told, fmt.Sprintf(format, args...)) }
		type key string
		from := func(ctx context.Context, k key) any { return ctx.Value(k) }
		var waited time.Duration
		p := retry.Policy{
			Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc"}),
			Hooks: retry.Hooks{
				CallStart: func(ctx context.Context, service string) context.Context {
					tell("call %s", service)
					return context.WithValue(ctx, key("call"), "C")
				},
				CallEnd: func(ctx context.Context, c retry.CallInfo) {
					tell("call end %v %s %d %v %v", from(ctx, "call"), c.Service, c.Attempts, c.Err, c.Took)
				},
				AttemptStart: func(ctx context.Context, a retry.Attempt) context.Context {
					tell("attempt %d of %v", a.Number, from(ctx, "call"))
					return context.WithValue(ctx, key("attempt"), a.Number)
				},
				AttemptEnd: func(ctx context.Context, a retry.Attempt, err error) {
					tell("attempt end %v %v", from(ctx, "attempt"), err)
				},
				Wait: func(ctx context.Context, a retry.Attempt, err error, wait time.Duration) {
					waited = wait
					tell("wait %v after %d: %v", wait, a.Number, err)
				},
			},
		}
		err := retry.Do(t.Context(), p, func(ctx context.Context) error {
			tell("run %v", from(ctx, "attempt"))
			if from(ctx, "attempt") == 2 {
				return nil
			}
			return retry.After(errDown, time.Second)
		})
		if want := []string{
			"call svc",
			"attempt 1 of C", "run 1", "attempt end 1 down",
			fmt.Sprint("wait ", waited, " after 1: down"),
			"attempt 2 of C", "run 2", "attempt end 2 <nil>",
			fmt.Sprint("call end C svc 2 <nil> ", waited),
		}; err != nil || waited < time.Second || !slices.Equal(told, want) {
			t.Errorf("%v; told\n%q, want\n%q", err, told, want)
		}

		told = nil
		p.Hooks.CallStart, p.Hooks.AttemptStart = nil, nil // each is optional
		_ = retry.Do(t.Context(), p, func(context.Context) error { return refusal{} })
		if want := []string{"attempt end <nil> refused", "call end <nil> svc 0 refused 0s"}; !slices.Equal(told, want) {
			t.Errorf("told %q, want %q", told, want)
		}
	})
}

// TestContextCarriesTheAttempt checks that a breaker inside the loop learns the number of the
// attempt from its context.
func TestContextCarriesTheAttempt(t *testing.T) {
	var numbers []int
	_ = retry.Do(t.Context(), retry.Policy{MaxAttempts: 3, BaseDelay: -1}, func(ctx context.Context) error {
		numbers = append(numbers, attempts.Of(ctx).Number())
		return errDown
	})
	if !slices.Equal(numbers, []int{1, 2, 3}) {
		t.Errorf("attempts are numbered %v", numbers)
	}
}

// TestBackoffKnowsTheLatency checks that, with a budget, the base of the backoff is at
// least the median latency.
func TestBackoffKnowsTheLatency(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := retry.NewBudget(retry.BudgetConfig{Burst: 1e6})
		var most time.Duration
		p := retry.Policy{Budget: b, MaxAttempts: 2, Hooks: retry.Hooks{
			Wait: func(_ context.Context, _ retry.Attempt, _ error, wait time.Duration) { most = max(most, wait) },
		}}
		for range 10 {
			_ = retry.Do(t.Context(), p, func(context.Context) error { time.Sleep(400 * time.Millisecond); return nil })
		}
		if got := b.Latency(); got != 400*time.Millisecond {
			t.Fatalf("the latency is %v, want 400ms", got)
		}
		for range 200 {
			_ = retry.Do(t.Context(), p, func(context.Context) error { return errDown })
		}
		if most < 350*time.Millisecond || most > 400*time.Millisecond {
			t.Errorf("the longest wait is %v, want nearly 400ms", most)
		}
	})
}

// TestNoTimeErrorMentionsNoPause checks the error of a call that has less time left than the median
// latency. It must not claim that an endpoint requested a pause.
func TestNoTimeErrorMentionsNoPause(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := retry.NewBudget(retry.BudgetConfig{Burst: 100})
		p := retry.Policy{Budget: b}
		for range 10 {
			_ = retry.Do(t.Context(), p, func(context.Context) error { time.Sleep(400 * time.Millisecond); return nil })
		}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		err := retry.Do(ctx, p, func(context.Context) error { return errDown })
		if err == nil || !strings.Contains(err.Error(), "no time for another attempt") || strings.Contains(err.Error(), "asked for a pause") {
			t.Error(err)
		}
	})
}
