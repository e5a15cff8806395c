package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// openCallers starts three members that call a service ten times a second, and opens the console of one.
func openCallers(t *testing.T, service string, config func(*gossip.Cluster) failover.Config, respond func(context.Context, failover.Endpoint) error) tab {
	t.Helper()
	b := browse(t)
	members := live.Join(t, 3, gossip.Config{Cluster: "shop"})
	var callers sync.WaitGroup
	for _, m := range members {
		c := config(m)
		c.Cluster = m
		g, err := failover.New(service, c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		callers.Go(func() {
			for tick := time.Tick(100 * time.Millisecond); t.Context().Err() == nil; <-tick {
				callers.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
					defer cancel()
					_ = g.Do(ctx, respond)
				})
			}
		})
	}
	t.Cleanup(callers.Wait)
	server := httptest.NewServer(console.Handler(members[0], console.Options{Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(server.Close)
	return b.open(server.URL)
}

var allGreen = says("#headline", "Calls succeed, and nothing is restricted") + ` && document.querySelector("#notices li, #services .marked") === null`

// TestDatabaseFailoverInABrowser checks that a dead primary stays visible, and that the page is green once it
// has rejoined as a standby.
func TestDatabaseFailoverInABrowser(t *testing.T) {
	var primary atomic.Pointer[error] // what the first entry returns
	set := func(err error) { primary.Store(&err) }
	set(nil)
	respond := func(_ context.Context, e failover.Endpoint) error {
		if e.Name == "db-1" {
			return *primary.Load()
		}
		return nil
	}
	page := openCallers(t, "db", func(*gossip.Cluster) failover.Config {
		return failover.Config{Endpoints: []failover.Endpoint{{Name: "db-1"}, {Name: "db-2"}}, ActivePassive: &failover.ActivePassive{HealthCheck: respond}}
	}, respond)
	page.until("a quiet day", allGreen)

	set(errors.New("connection refused"))
	page.until("the failover", cell("Active endpoint", "db-2")+" && "+says("#notices", "db-1")+" && "+says("#headline", "db-1"))
	page.shoot("database-down")
	for end := time.Now().Add(2 * wait); time.Now().Before(end); time.Sleep(time.Second) { // Calls no longer reach it.
		if !eval[bool](page, says("#now", "db-1")) {
			t.Fatalf("the dead primary has vanished:\n%s", eval[string](page, "document.body.innerText"))
		}
	}
	page.shoot("database-still-down")

	set(failover.ErrStandby)
	page.until("the rejoined standby", allGreen+" && "+cell("Active endpoint", "db-2"))
	page.shoot("database-well")
}

// TestSlowDependencyInABrowser checks that the line of a service shows a latency that fails no call.
func TestSlowDependencyInABrowser(t *testing.T) {
	var latency atomic.Int64
	latency.Store(int64(20 * time.Millisecond))
	var calls atomic.Int64
	page := openCallers(t, "stock", func(*gossip.Cluster) failover.Config {
		return failover.Config{Endpoints: []failover.Endpoint{{Name: "stock-1"}}}
	}, func(context.Context, failover.Endpoint) error {
		if calls.Add(1) == 300 {
			latency.Store(int64(850 * time.Millisecond))
		}
		time.Sleep(time.Duration(latency.Load()))
		return nil
	})
	page.until("the hint", cell("Latency", ", usually ")+` && document.querySelector("#services .marked[data-label=Latency]") !== null`)
	page.shoot("slow")
}

// TestQuotaInABrowser checks that an exhausted quota is the culprit, and not the service that it protects.
func TestQuotaInABrowser(t *testing.T) {
	page := openCallers(t, "llm", func(m *gossip.Cluster) failover.Config {
		q, err := quota.New("requests", quota.Config{Cluster: m, Limit: quota.Limit{Count: 5, Per: time.Second}, MaxWait: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { q.Close() })
		return failover.Config{Endpoints: []failover.Endpoint{{Name: "api"}}, Quotas: []*quota.Limiter{q}}
	}, func(context.Context, failover.Endpoint) error { return nil })
	page.until("the root cause", says("#headline", "the quota requests for llm is exhausted")+" && "+says("#incidents", "quota requests"))
	eval[bool](page, `document.querySelector("#incidents button").click(), true`)
	page.until("its calls", says("#incident-services", "Of these not sent"))
	page.shoot("quota")
}
