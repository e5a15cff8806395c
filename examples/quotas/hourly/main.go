package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func main() {
	go provide("127.0.0.1:7982") // Only the first replica gets the port.

	cluster, err := gossip.Join(context.Background(), gossip.Config{
		Cluster: "hourly", Bind: "127.0.0.1:0", Seeds: os.Args[1:], // address of another replica
	})
	if err != nil {
		log.Fatal(err)
	}
	requests, err := quota.New("tickets/requests", quota.Config{Cluster: cluster})
	if err != nil {
		log.Fatal(err)
	}
	tickets, err := failover.New("tickets", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "api", URL: "http://127.0.0.1:7982"}},
		Cluster:   cluster,
		Quotas:    []*quota.Limiter{requests}, // Retries use the quota too.
	})
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(tickets, nil).Only("tickets")}
	for range 20 {
		go func() {
			for {
				resp, err := client.Get("http://tickets/") // blocks until the quota allows it
				if err != nil {
					log.Print(err)
					continue
				}
				resp.Body.Close()
			}
		}()
	}

	defer cluster.Close()
	defer cluster.Leave(context.Background()) // or the others take the shutdown for a crash
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for range time.Tick(time.Second) {
		if running.Err() != nil {
			return
		}
		log.Printf("replica at %s: %v", cluster.Addr(), requests.Explain())
	}
}

// provide simulates an API provider that allows the account 36,000 requests per hour.
func provide(addr string) {
	var hour, used atomic.Int64
	http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		now := time.Now()
		if this := now.Unix() / 3600; hour.Swap(this) != this {
			used.Store(0)
		}
		left := 36_000 - used.Add(1)
		w.Header().Set("X-RateLimit-Limit", "36000")
		w.Header().Set("X-RateLimit-Remaining", fmt.Sprint(max(left, 0)))
		w.Header().Set("X-RateLimit-Reset", fmt.Sprint((now.Unix()/3600+1)*3600))
		if left < 0 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
}
