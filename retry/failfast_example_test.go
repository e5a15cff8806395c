package retry_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// The calls of this group wait for up to a minute while the service is down. A call that has a
// fallback ends after its usual retries instead.
func ExampleWithFailFast() {
	suggestions, err := failover.New("suggestions", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "primary"}},
		Retry:     retry.Policy{BaseDelay: time.Millisecond},
		Queue:     failover.QueueConfig{MaxWait: time.Minute},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer suggestions.Close()

	ctx := retry.WithFailFast(context.Background())
	list, err := failover.Value(ctx, suggestions, func(context.Context, failover.Endpoint) (string, error) {
		return "", errors.New("connection refused")
	})
	if e, ok := errors.AsType[*retry.Error](err); ok {
		fmt.Println("time in the queue:", e.Waited.Duration)
	}
	if err != nil {
		list = "our best sellers"
	}
	fmt.Println("you may also like", list)
	// Output:
	// time in the queue: 0s
	// you may also like our best sellers
}
