package failover_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
)

// An Explanation has the state of each endpoint, and who has decided it. Print it to get all of that
// as text, with the evidence.
func ExampleGroup_Explain() {
	g, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}},
		Breaker:   breaker.Config{ConsecutiveFailures: 1, OpenTimeout: time.Minute},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer g.Close()
	for g.Explain().Endpoints[0].State == breaker.Closed {
		_ = g.Do(context.Background(), func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "eu" {
				return errors.New("internal error")
			}
			return nil
		})
	}

	for _, e := range g.Explain().Endpoints {
		fmt.Printf("%s: %v (%v)\n", e.Name, e.State, e.Source)
	}
	// Output:
	// eu: open (local)
	// us: closed (local)
}
