// Command zones is a program to copy: a client that prefers the endpoint in its own zone, and fails
// over to another zone during an outage.
//
// Two servers on loopback stand for a service in the zones east and west. The client runs in east,
// whose server fails for three seconds. Calls spill over to west at once, and return some seconds
// after east has recovered. Each line of the output says where the calls of one second were served.
//
//	go run ./examples/zones
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// newGroup describes the service to a client that runs in the zone east. If several replicas call
// the service, also set Cluster, as examples/replica does, so that they share the spare capacity.
func newGroup(eastURL, westURL string) (*failover.Group, error) {
	return failover.New("payments", failover.Config{
		Zone: "east", // Endpoints in this zone are preferred.
		Endpoints: []failover.Endpoint{
			// Capacity is in requests per second. It keeps spillover from overloading a zone.
			{Name: "east", Zone: "east", URL: eastURL, Capacity: 100},
			{Name: "west", Zone: "west", URL: westURL, Capacity: 100},
		},
		Retry: retry.Policy{AttemptTimeout: time.Second},
	})
}

func main() {
	east, west := startZone("east"), startZone("west")
	payments, err := newGroup(east.URL, west.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = payments.Close() }()
	client := &http.Client{Transport: failoverhttp.NewTransport(payments, nil).Only("payments")}

	tick := time.Tick(50 * time.Millisecond)
	for second := range 18 {
		east.down.Store(second >= 2 && second < 5)
		servedBy := map[string]int{}
		for range 20 {
			<-tick
			zone, err := call(context.Background(), client)
			if err != nil {
				log.Print(err)
			}
			servedBy[zone]++
		}
		fmt.Printf("%2d s  east is down: %-5v  served by east: %2d  by west: %2d\n",
			second+1, east.down.Load(), servedBy["east"], servedBy["west"])
	}
}

// call makes one call, and returns the name of the zone that served it.
func call(ctx context.Context, client *http.Client) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // This deadline covers all attempts.
	defer cancel()
	// The group replaces the host with that of the endpoint that it chooses.
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://payments/", http.NoBody)
	if err != nil {
		return "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("payments: %s", resp.Status)
	}
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

// A zone simulates the service in one zone. It responds with its name, or with 503 while it is down.
type zone struct {
	*httptest.Server
	down atomic.Bool
}

func startZone(name string) *zone {
	z := &zone{}
	z.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if z.down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, name)
	}))
	return z
}
