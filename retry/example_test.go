package retry_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/retry"
)

func ExampleDo() {
	attempts := 0
	err := retry.Do(context.Background(), retry.Policy{BaseDelay: time.Millisecond}, func(ctx context.Context) error {
		if attempts++; attempts < 2 {
			return errors.New("connection reset")
		}
		return nil
	})
	fmt.Println(attempts, err)
	// Output: 2 <nil>
}

func ExampleDo_permanent() {
	err := retry.Do(context.Background(), retry.Policy{}, func(ctx context.Context) error {
		return retry.Permanent(errors.New("no such account"))
	})
	fmt.Println(err)
	// Output: no such account (failed after 1 attempt)
}

// A server's Retry-After sets the minimum delay. If it exceeds MaxRetryAfter, the call ends at
// once.
func ExampleAfter() {
	policy := retry.Policy{MaxRetryAfter: time.Second}
	err := retry.Do(context.Background(), policy, func(ctx context.Context) error {
		return retry.After(errors.New("too many requests"), time.Minute)
	})
	var e *retry.Error
	errors.As(err, &e)
	fmt.Println(e.Attempts, e.Err)
	// Output: 1 too many requests
}

// A Policy sets the number of attempts, their timeout, the backoff, and which errors are retried.
func ExamplePolicy() {
	errBusy := errors.New("busy")
	policy := retry.Policy{
		MaxAttempts:    4,
		AttemptTimeout: time.Second,
		BaseDelay:      time.Millisecond,
		MaxDelay:       10 * time.Millisecond,
		Retryable:      func(err error) bool { return errors.Is(err, errBusy) },
	}
	for _, failure := range []error{errBusy, errors.New("invalid request")} {
		fmt.Println(retry.Do(context.Background(), policy, func(ctx context.Context) error { return failure }))
	}
	// Output:
	// busy (failed after 4 attempts)
	// invalid request (failed after 1 attempt)
}

func ExampleHooks() {
	policy := retry.Policy{BaseDelay: time.Millisecond}
	policy.Hooks.AttemptEnd = func(ctx context.Context, a retry.Attempt, err error) {
		fmt.Println("attempt", a.Number, "ended with", err)
	}
	_ = retry.Do(context.Background(), policy, func(ctx context.Context) error {
		if retry.Previous(ctx) == 0 {
			return errors.New("connection reset")
		}
		return nil
	})
	// Output:
	// attempt 1 ended with connection reset
	// attempt 2 ended with <nil>
}

func ExampleValue() {
	greeting, err := retry.Value(context.Background(), retry.Policy{}, func(ctx context.Context) (string, error) {
		return "hello", nil
	})
	fmt.Println(greeting, err)
	// Output: hello <nil>
}

// One budget limits the retries of all calls to a service: when everything fails, most
// calls are sent only once.
func ExampleNewBudget() {
	policy := retry.Policy{
		MaxAttempts: 3,
		BaseDelay:   -1, // no wait
		Budget:      retry.NewBudget(retry.BudgetConfig{Service: "payments", Burst: 2, Ratio: -1}),
	}
	for range 3 {
		err := retry.Do(context.Background(), policy, func(ctx context.Context) error {
			return errors.New("unavailable")
		})
		var e *retry.Error
		errors.As(err, &e)
		fmt.Println(e.Attempts, errors.Is(err, retry.ErrBudgetExhausted))
	}
	// Output:
	// 3 false
	// 1 true
	// 1 true
}

// If the first attempt is slow, the call sends a second one in parallel, and takes the first
// success.
func ExampleHedge() {
	policy := retry.Policy{
		Budget: retry.NewBudget(retry.BudgetConfig{Service: "search"}),
		Hedge:  &retry.Hedge{Delay: 5 * time.Millisecond}, // zero means the 95th percentile of the latency
	}
	var attempts atomic.Int32
	page, err := retry.Value(context.Background(), policy, func(ctx context.Context) (string, error) {
		if attempts.Add(1) == 1 { // the first attempt hangs until it is cancelled
			<-ctx.Done()
			return "", ctx.Err()
		}
		return "page of the second replica", nil
	})
	fmt.Println(page, err)
	// Output: page of the second replica <nil>
}

// The AttemptTimeout limits only the wait for the first part, and a later error is not retried.
func ExampleWithStream() {
	ctx, responded := retry.WithStream(context.Background())
	err := retry.Do(ctx, retry.Policy{AttemptTimeout: time.Second}, func(ctx context.Context) error {
		for _, part := range []string{"one", "two"} {
			if err := responded(ctx); err != nil {
				return err
			}
			fmt.Println(part)
		}
		return errors.New("connection reset")
	})
	fmt.Println(err)
	// Output:
	// one
	// two
	// connection reset (failed after 1 attempt)
}
