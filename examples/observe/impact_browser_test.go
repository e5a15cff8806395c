package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry"
)

// shop is three members that call payments, which prefers eu to us, and two services with one
// endpoint each.
type shop struct {
	consoleURL string
	hanging    atomic.Value // the name of the endpoint that does not respond
	unready    atomic.Value // the name of the endpoint that fails its health check
}

func startShop(t *testing.T) *shop {
	t.Helper()
	s := &shop{}
	s.hanging.Store("")
	members := live.Join(t, 3, gossip.Config{Cluster: "shop"})
	server := httptest.NewServer(console.Handler(members[0], console.Options{Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(server.Close)
	s.consoleURL = server.URL

	var callers sync.WaitGroup
	for _, m := range members {
		for service, endpoints := range map[string][]failover.Endpoint{
			"payments": {{Name: "eu"}, {Name: "us", Priority: 1}},
			"search":   {{Name: "search-1"}},
			"stock":    {{Name: "stock-1"}},
		} {
			g, err := failover.New(service, failover.Config{
				Cluster: m, Endpoints: endpoints, Retry: retry.Policy{AttemptTimeout: time.Second},
				HealthCheck: failover.HealthCheck{Check: s.check},
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = g.Close() })
			callers.Go(func() {
				for tick := time.Tick(100 * time.Millisecond); t.Context().Err() == nil; <-tick {
					callers.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
						defer cancel()
						_ = g.Do(ctx, s.respond)
					})
				}
			})
		}
	}
	t.Cleanup(callers.Wait)
	return s
}

func (s *shop) respond(ctx context.Context, e failover.Endpoint) error {
	latency := 20 * time.Millisecond
	if s.hanging.Load() == e.Name {
		latency = time.Hour
	}
	select {
	case <-time.After(latency):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *shop) check(_ context.Context, e failover.Endpoint) error {
	if s.unready.Load() == e.Name {
		return errors.New("503 Service Unavailable")
	}
	return nil
}

// cell returns an expression that is true if the first line of the list of services has a text in
// a column.
func cell(column, text string) string {
	return fmt.Sprintf(`document.querySelector("#services .row [data-label='%s']")?.textContent.includes(%q) === true`, column, text)
}

// TestImpactInABrowser checks that the first screen shows whether callers are affected, what is
// broken and the source of each decision: in normal operation, during a successful failover, and
// during an outage.
func TestImpactInABrowser(t *testing.T) {
	b := browse(t)
	s := startShop(t)
	page := b.open(s.consoleURL)
	page.do("the size", chromedp.EmulateViewport(1280, 900))

	page.until("a quiet day", says("#headline", "Calls succeed, and nothing is restricted")+" && "+says("#mode", "3 members, coordinated"))
	page.until("the line of payments", cell("Success", "100 %")+" && "+cell("Breaker", "closed")+" && "+cell("Retries", "allowed")+
		" && "+cell("Waiting", "0")+" && "+cell("Active endpoint", "eu"))
	page.until("the fleet's budget", cell("Retry budget (fleet)", "tokens, "))
	if !eval[bool](page, `document.querySelectorAll("#services .service:not([open])").length === 3 && document.querySelector("#legend dl").checkVisibility()`) {
		t.Error("want one closed line for each service, and a legend")
	}
	page.shoot("quiet")

	s.hanging.Store("eu")
	page.until("a failover", says("#notices", "eu is unresponsive; calls go to us and succeed")+" && "+says("#headline", "Most calls succeed, but endpoint eu")+
		" && "+cell("Breaker", "open at eu")+" && "+cell("Active endpoint", "us")+" && "+cell("Success", "100 %")+` && document.querySelector(".bad:not(#legend *)") === null`)
	page.shoot("failover")
	page.until("the ongoing incident", says("#incidents", "ongoing")+" && "+says("#incidents", "payments / eu"))

	s.hanging.Store("stock-1")
	page.until("an outage", says("#headline", "Root cause: stock is unresponsive")+" && "+says("#local", "Callers are affected: calls to stock fail")+
		" && "+says("#notices", "stock is unresponsive; calls fail")+
		" && "+cell("Breaker", "open")+" && "+cell("Decided by", "the cluster")+" && "+cell("Retries", "off")+" && "+cell("Active endpoint", "none"))
	page.until("unanimous verdicts", says("#facts", "Verdicts that disagree0"))
	if !eval[bool](page, `document.querySelector(".good").getBoundingClientRect().top > document.querySelector("#services .bad").getBoundingClientRect().top`) {
		t.Error("something green is above the outage")
	}
	page.shoot("outage")
	page.do("open", chromedp.Click("#services .service summary"))
	page.until("rejected calls in the plot", `parseFloat(document.querySelector("#services .legend.amber b")?.textContent) > 0`)
	page.shoot("outage-details")

	eval[bool](page, `document.querySelectorAll("details").forEach((d) => { d.open = true }), true`)
	page.shoot("everything")
	const private = `document.body.innerText.match(/\b(steward|dimmed|stipend|phi|first tr(y|ies)|under way|orders?|avoided|answers?|vendors?)\b/gi) ?? []`
	if words := eval[[]string](page, private); len(words) > 0 {
		t.Errorf("the page has words that are not standard terms: %q", words)
	}
}

// TestHealthCheckInABrowser checks that the console shows a failover in which no attempt fails.
func TestHealthCheckInABrowser(t *testing.T) {
	b := browse(t)
	s := startShop(t)
	page := b.open(s.consoleURL)
	quiet := says("#headline", "Calls succeed, and nothing is restricted")
	page.until("a quiet day", quiet)

	s.unready.Store("eu")
	const summary = "eu is failing the health check; calls go to us and succeed"
	page.until("the failover", says("#headline", "Callers are not affected, but look at payments")+" && "+says("#notices", summary)+
		" && "+says("#notices", "eu: failing the health check.")+" && "+cell("Active endpoint", "us"))
	page.until("the ongoing incident", says("#incidents", "ongoing")+" && "+says("#incidents", summary))
	page.shoot("health-check")

	s.unready.Store("")
	page.until("the recovery", quiet)
}
