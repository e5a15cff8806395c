package main

import (
	"log/slog"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestQuotasInABrowser checks that the console shows the quotas of API providers, and when a
// provider has asked for a pause.
func TestQuotasInABrowser(t *testing.T) {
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
	page.until("the page", says("#cluster", "shop"))
	if !eval[bool](page, `document.querySelector("#quotas-section").hidden`) {
		t.Error("there is a table of quotas, and no quota")
	}
	for name, limit := range map[string]quota.Limit{
		"llm/tokens": {Count: 600_000, Per: time.Minute}, "tickets/requests": {Count: 5000, Per: time.Hour}, "reports": {Count: 10}, evil: {},
	} {
		l, err := quota.New(name, quota.Config{Cluster: c, Limit: limit})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(l.Close)
		for range 3 {
			l.Allow()
		}
		if name == "tickets/requests" {
			l.Heard(quota.Status{Refused: true, RetryAfter: time.Hour})
		}
	}
	page.until("the quotas", says("#quotas", "10,000/s")+" && "+says("#quotas", evil)+" && "+says("#quotas", "not known yet"))
	page.until("the pause", says("#now", "the API provider accepts no calls for"))
	if eval[bool](page, "window.pwned === 1") {
		t.Error("the name of a quota has run a script")
	}
	page.shoot("quotas")
}
