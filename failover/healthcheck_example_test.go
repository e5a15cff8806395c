package failover_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/murmuration-go/murmuration/failover"
)

// An endpoint that fails its health check gets no calls, although none of them has failed there.
// Packages failoverhttp and failovergrpc have ready-made checks.
func ExampleHealthCheck() {
	g, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}},
		HealthCheck: failover.HealthCheck{
			Check: func(_ context.Context, e failover.Endpoint) error {
				if e.Name == "eu" {
					return errors.New("its disk is full")
				}
				return nil
			},
			Interval: 50 * time.Millisecond,
			Timeout:  time.Minute,
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer g.Close() // This ends the checks.

	// The checks run in the background. Only this example needs to wait for their result.
	for len(g.Explain().FailingChecks) == 0 {
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Println(g.Explain().FailingChecks[0].Endpoint, "fails its check")
	_ = g.Do(context.Background(), func(_ context.Context, e failover.Endpoint) error {
		fmt.Println("calling", e.Name)
		return nil
	})
	// Output:
	// eu fails its check
	// calling us
}
