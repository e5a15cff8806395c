// Command replica is a minimal program with a cluster. Start it twice, and give the second process
// the address that the first one logs. docs/tutorial.md adds metrics and the console.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
)

func main() {
	// This simulates the service that you call. Only the first replica gets the port.
	go http.ListenAndServe("127.0.0.1:7980", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))

	cluster, err := gossip.Join(context.Background(), gossip.Config{
		Cluster: "replica", Bind: "127.0.0.1:0", Seeds: os.Args[1:], // address of another replica
	})
	if err != nil {
		log.Fatal(err)
	}
	payments, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "primary", URL: "http://127.0.0.1:7980"}},
		Cluster:   cluster, // optional: without it, decisions use only local evidence
		Retry:     retry.Policy{AttemptTimeout: time.Second},
	})
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(payments, nil).Only("payments")}

	defer cluster.Close()
	defer cluster.Leave(context.Background()) // or the others take the shutdown for a crash
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for range time.Tick(time.Second) {
		if running.Err() != nil {
			return
		}
		resp, err := client.Get("http://payments/") // the group replaces the host
		if err == nil {
			resp.Body.Close()
		}
		log.Printf("%d replicas, this one at %s; error: %v", len(cluster.Members()), cluster.Addr(), err)
	}
}
