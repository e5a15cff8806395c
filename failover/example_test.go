package failover_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

func ExampleNew() {
	g, err := failover.New("payments", failover.Config{
		Zone: "eu",
		Endpoints: []failover.Endpoint{
			{Name: "us", URL: "https://us.payments.example", Zone: "us"},
			{Name: "eu", URL: "https://eu.payments.example", Zone: "eu"},
		},
		Retry: retry.Policy{AttemptTimeout: time.Second},
		Queue: failover.QueueConfig{MaxWait: 10 * time.Second},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer g.Close()
	for _, e := range g.Explain().Endpoints {
		fmt.Println(e.Name, e.State)
	}
	// Output:
	// eu closed
	// us closed
}

func ExampleNew_invalid() {
	_, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "eu", Weight: -1}, {Name: "eu"}},
	})
	fmt.Println(err)
	// Output:
	// failover: Endpoints[0].Weight is -1; it must be finite and not negative (0 means 1)
	// failover: Endpoints[1].Name "eu" is also the name of Endpoints[0]; names must differ (the URL is the name if none is set)
}

func ExampleGroup_Do() {
	g, _ := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}},
	})
	defer g.Close()
	err := g.Do(context.Background(), func(ctx context.Context, e failover.Endpoint) error {
		fmt.Println("trying", e.Name)
		if e.Name == "eu" {
			return errors.New("connection reset")
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// trying eu
	// trying us
	// <nil>
}

func ExampleValue() {
	g, _ := failover.New("greetings", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "eu", URL: "https://eu.greetings.example"}},
	})
	defer g.Close()
	v, err := failover.Value(context.Background(), g, func(ctx context.Context, e failover.Endpoint) (string, error) {
		return "hello from " + e.URL, nil
	})
	fmt.Println(v, err)
	// Output: hello from https://eu.greetings.example <nil>
}

func ExampleGroup_Route() {
	payments, _ := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "eu"}},
		Retry:     retry.Policy{AttemptTimeout: time.Second},
		Routes:    map[string]failover.Route{"reports": {AttemptTimeout: time.Minute}},
	})
	defer payments.Close()

	// Reports have a longer timeout, and their failures do not restrict other calls.
	reports := payments.Route("reports")
	_ = reports.Do(context.Background(), func(ctx context.Context, _ failover.Endpoint) error {
		deadline, _ := ctx.Deadline()
		fmt.Println(reports.Service(), time.Until(deadline).Round(time.Minute))
		return nil
	})
	// Output: payments/reports 1m0s
}

func ExampleGroup_Reconfigure() {
	config := failover.Config{Endpoints: []failover.Endpoint{{Name: "eu"}}}
	g, _ := failover.New("payments", config)
	defer g.Close()

	// Pass the whole configuration. The group keeps its breakers and its retry budget.
	config.Retry.MaxAttempts = 2
	if err := g.Reconfigure(config); err != nil {
		fmt.Println(err)
		return
	}
	attempts := 0
	_ = g.Do(context.Background(), func(context.Context, failover.Endpoint) error {
		attempts++
		return errors.New("internal error")
	})
	fmt.Println(attempts, "attempts")
	// Output: 2 attempts
}

func ExampleGroup_Drain() {
	g, _ := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: 1}},
		DrainOver: -1, // move all calls at once, instead of over 10 s
	})
	defer g.Close()
	if err := g.Drain("eu"); err != nil {
		fmt.Println(err)
		return
	}
	_ = g.Do(context.Background(), func(_ context.Context, e failover.Endpoint) error {
		fmt.Println("calling", e.Name)
		return nil
	})
	// Output: calling us
}

func ExampleResolverFunc() {
	registry := failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) {
		return []failover.Endpoint{{URL: "10.0.0.1:8443"}, {URL: "10.0.0.2:8443"}}, nil
	})
	g, _ := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{URL: "payments.example:8443"}}, // until the first result
		Discover:  failover.Authoritative(registry),
	})
	defer g.Close()

	// Lookups run in the background. Watch reports each new list of endpoints.
	discovered := make(chan []failover.Endpoint, 1)
	stop := g.Watch(func(endpoints []failover.Endpoint) {
		if len(endpoints) == 2 && len(discovered) == 0 {
			discovered <- endpoints
		}
	})
	defer stop()
	for _, e := range <-discovered {
		fmt.Println(e.URL)
	}
	// Unordered output:
	// 10.0.0.1:8443
	// 10.0.0.2:8443
}

func ExampleActivePassive() {
	db, _ := failover.New("orders-db", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "primary"}, {Name: "standby"}},
		ActivePassive: &failover.ActivePassive{
			// A real check asks the server, and returns failover.ErrStandby until it has been promoted.
			HealthCheck: func(_ context.Context, e failover.Endpoint) error {
				if e.Name == "primary" {
					return errors.New("connection refused")
				}
				return nil
			},
			CheckInterval: 50 * time.Millisecond,
		},
	})
	defer db.Close()

	// The primary is down. The call waits until the group has chosen the standby.
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	name, err := failover.Value(ctx, db, func(_ context.Context, e failover.Endpoint) (string, error) {
		if e.Name == "primary" {
			return "", errors.New("connection refused")
		}
		return e.Name, nil
	})
	fmt.Println(name, err)
	// Output: standby <nil>
}

func ExampleWithAffinity() {
	// Each group stands for another replica of the program. They agree without any communication.
	for _, user := range []string{"ada", "grace", "ada", "grace"} {
		g, _ := failover.New("profiles", failover.Config{
			Endpoints: []failover.Endpoint{{Name: "pod-a"}, {Name: "pod-b"}, {Name: "pod-c"}},
		})
		ctx := failover.WithAffinity(context.Background(), user)
		_ = g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
			fmt.Println(user, "goes to", e.Name)
			return nil
		})
		g.Close()
	}
	// Output:
	// ada goes to pod-b
	// grace goes to pod-c
	// ada goes to pod-b
	// grace goes to pod-c
}
