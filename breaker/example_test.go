package breaker_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
)

func ExampleNew() {
	b := breaker.New("eu-1", breaker.Config{
		Service:             "payments",
		ConsecutiveFailures: 5,
		OpenTimeout:         30 * time.Second,
	})
	fmt.Println(b.Endpoint(), b.State())
	// Output: eu-1 closed
}

func ExampleBreaker_Do() {
	b := breaker.New("eu-1", breaker.Config{Service: "payments", ConsecutiveFailures: 2})
	defer b.Close()
	for {
		err := b.Do(context.Background(), func(ctx context.Context) error {
			return errors.New("connection refused")
		})
		if open, ok := errors.AsType[*breaker.OpenError](err); ok {
			fmt.Printf("not sent after %d failures; decided by: %v\n", open.Evidence.Failures, open.Source)
			return
		}
	}
	// Output: not sent after 2 failures; decided by: local
}

func ExampleBreaker_Allow() {
	b := breaker.New("eu-1", breaker.Config{})
	done, err := b.Allow()
	if err != nil {
		fmt.Println("refused:", err)
		return
	}
	// The call goes here, over as many goroutines as it takes.
	done(nil)
	fmt.Println(b.State())
	// Output: closed
}

func ExampleBreaker_Status() {
	b := breaker.New("eu-1", breaker.Config{ConsecutiveFailures: 2})
	defer b.Close()
	for b.State() == breaker.Closed {
		_ = b.Do(context.Background(), func(context.Context) error {
			return errors.New("internal server error")
		})
	}
	st := b.Status()
	fmt.Printf("%v: %d of %d attempts failed\n", st.State, st.Evidence.Failures, st.Evidence.Outcomes)
	// Output: open: 2 of 2 attempts failed
}

func ExampleNeutral() {
	b := breaker.New("eu-1", breaker.Config{ConsecutiveFailures: 1})
	defer b.Close()
	err := b.Do(context.Background(), func(context.Context) error {
		// The request is at fault, not the endpoint.
		return breaker.Neutral(errors.New("invalid card number"))
	})
	fmt.Println(err)
	fmt.Println(b.State())
	// Output:
	// invalid card number
	// closed
}

func ExampleHooks() {
	b := breaker.New("eu-1", breaker.Config{
		Service:             "payments",
		ConsecutiveFailures: 1,
		Hooks: breaker.Hooks{
			StateChange: func(service, endpoint string, from, to breaker.State) {
				fmt.Printf("%s/%s: %v -> %v\n", service, endpoint, from, to)
			},
		},
	})
	defer b.Close()
	for b.State() == breaker.Closed {
		_ = b.Do(context.Background(), func(context.Context) error {
			return errors.New("internal server error")
		})
	}
	// Output: payments/eu-1: closed -> open
}
