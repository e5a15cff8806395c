package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/retry"
)

// TestQueuesInABrowser checks that the console shows waiting calls for as long as they wait.
func TestQueuesInABrowser(t *testing.T) {
	b := browse(t)
	quiet := slog.New(slog.DiscardHandler)
	c, err := gossip.Join(t.Context(), gossip.Config{Cluster: "shop", Bind: "127.0.0.1:0", Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	server := httptest.NewServer(console.Handler(c, console.Options{Logger: quiet}))
	t.Cleanup(server.Close)
	page := b.open(server.URL)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var calls sync.WaitGroup
	start := func(service string, n int, failure error) {
		config := failover.Config{Cluster: c, Endpoints: []failover.Endpoint{{Name: "primary"}}}
		config.Queue.MaxWait, config.Retry.MaxRetryAfter = time.Hour, time.Hour
		g, err := failover.New(service, config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		for range n {
			calls.Go(func() { _ = g.Do(ctx, func(context.Context, failover.Endpoint) error { return failure }) })
		}
	}
	start("payments", 40, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED})
	start(evil, 1, retry.After(errors.New("busy"), 10*time.Minute))
	page.until("both services", `document.querySelectorAll("#services .service").length === 2`)
	page.openServices()
	for _, element := range []string{"#now", "#services"} {
		page.until("the outage", says(element, "40 calls are waiting in this member's queue because the service is unavailable."))
		page.until("the pause", says(element, "1 call is waiting in this member's queue because the server is rejecting requests."))
	}
	if eval[bool](page, "window.pwned === 1") {
		t.Error("the name of a service has run a script")
	}
	page.shoot("queues")

	cancel()
	calls.Wait()
	page.until("empty queues", "!"+says("main", "waiting in this member's queue"))
}
