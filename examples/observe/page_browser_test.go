package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// scripted is a console whose snapshots and incidents a test sets.
type scripted struct {
	http.Handler

	mu        sync.Mutex
	snapshot  map[string]any // nil stops the snapshots
	incidents []gossip.Incident
}

// memberTime is the time of the snapshots. The browser is in another time zone.
var memberTime = time.Date(2027, 1, 9, 12, 0, 0, 0, time.FixedZone("", -5*3600))

// openScripted opens the page of a scripted console, in a browser in Tokyo.
func openScripted(t *testing.T) (*scripted, tab) {
	t.Helper()
	b := browse(t)
	s := &scripted{Handler: console.Handler(nil, console.Options{Logger: slog.New(slog.DiscardHandler)})}
	plain := httptest.NewRecorder()
	s.Handler.ServeHTTP(plain, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/snapshot", http.NoBody))
	if err := json.Unmarshal(plain.Body.Bytes(), &s.snapshot); err != nil {
		t.Fatal(err)
	}
	s.set("at", memberTime)
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	page := b.open(server.URL)
	if _, err := chromedp.Call(page.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Tokyo"}); err != nil {
		t.Fatal(err)
	}
	page.until("the stream", says("#stream", "live"))
	return s, page
}

func (s *scripted) set(key string, value any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.snapshot[key] = value
}

func (s *scripted) setIncidents(all ...gossip.Incident) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.incidents = all
	ongoing := s.matching(func(r gossip.Incident) bool { return r.Ongoing })
	s.snapshot["ongoing_incidents"] = ongoing
	s.snapshot["incidents"] = len(all) - len(ongoing)
}

func (s *scripted) matching(keep func(gossip.Incident) bool) []gossip.Incident {
	return slices.DeleteFunc(append([]gossip.Incident{}, s.incidents...), func(r gossip.Incident) bool { return !keep(r) })
}

func (s *scripted) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := r.URL.Query().Get("id")
	switch {
	case r.URL.Path == "/api/v1/stream":
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, "retry: 100\n\n") // The browser reconnects for each snapshot.
		if s.snapshot != nil {
			_, _ = io.WriteString(w, "event: snapshot\ndata: ")
			_ = json.NewEncoder(w).Encode(s.snapshot)
			_, _ = io.WriteString(w, "\n")
		}
	case r.URL.Path == "/api/v1/snapshot" && s.snapshot == nil:
		_, _ = io.WriteString(w, "{") // An error status would be logged in the browser's console.
	case r.URL.Path == "/api/v1/snapshot":
		_ = json.NewEncoder(w).Encode(s.snapshot)
	case id != "":
		_ = json.NewEncoder(w).Encode(s.matching(func(r gossip.Incident) bool { return r.ID == id }))
	case r.URL.Path == "/api/v1/incidents":
		_ = json.NewEncoder(w).Encode(s.matching(func(r gossip.Incident) bool { return !r.Ongoing }))
	default:
		s.Handler.ServeHTTP(w, r)
	}
}

// ongoing returns an incident that has lasted for some seconds, with a point for each of them.
func ongoing(service string, seconds int) gossip.Incident {
	r := gossip.Incident{
		ID: "shop-1/ongoing/" + service, Member: "shop-1", Service: service, Endpoint: "10.0.3.7:8080", Ongoing: true,
		Began: memberTime, Ended: memberTime.Add(time.Duration(seconds) * time.Second),
		Summary: service + " was unresponsive; calls went to other endpoints and succeeded",
	}
	for i := range seconds {
		r.Course = append(r.Course, inspect.IncidentPoint{At: time.Duration(i+1) * time.Second, AdmitRatio: 0.5, Attempts: 10})
	}
	return r
}

// TestOpenIncidentInABrowser checks that the panel follows its incident to the end, where the record
// gets another ID, and that it neither takes the focus nor shows the endpoint's next incident.
func TestOpenIncidentInABrowser(t *testing.T) {
	s, page := openScripted(t)
	plotted := func(seconds int) string {
		return fmt.Sprintf(`document.querySelector("#incident .plot").plot.past()?.at.length === %d`, seconds+1)
	}
	s.setIncidents(ongoing("cart", 10))
	page.until("the row", says("#incidents", "cart"))
	page.do("open", chromedp.Click("#incidents button"))
	page.until("the panel", says("#incident-times", "ongoing, 10 s so far")+" && "+plotted(10))
	eval[bool](page, `document.querySelector("#incident-close").focus(), true`)

	s.setIncidents(ongoing("cart", 20))
	page.until("the update", says("#incident-times", "ongoing, 20 s so far")+" && "+plotted(20))

	finished := ongoing("cart", 25)
	finished.ID = "shop-1/1"
	finished.Ongoing = false
	next := ongoing("cart", 90)
	next.Began = memberTime.Add(time.Minute)
	s.setIncidents(next, finished)
	page.until("the end", says("#incident-times", "Duration25 s")+" && "+plotted(25))
	if id := eval[string](page, "document.activeElement.id"); id != "incident-close" {
		t.Errorf("the focus has moved to %q", id)
	}

	page.do("open", chromedp.Click("#incidents button"))
	page.until("the next incident", says("#incident-times", "ongoing, 30 s so far"))
	s.setIncidents(finished)
	page.until("a record that is gone", says("#incident-times", "at least 30 s"))
}

// TestFocusInABrowser checks that a row keeps the focus while it moves up and down.
func TestFocusInABrowser(t *testing.T) {
	s, page := openScripted(t)
	for i, order := range []string{"a b c", "c a b", "b c a", "a b c"} {
		var all []gossip.Incident
		for service := range strings.FieldsSeq(order) {
			all = append(all, ongoing(service, 10))
		}
		s.setIncidents(all...)
		page.until(order, `[...document.querySelectorAll("#incidents td:nth-child(2)")].map((td) => td.textContent[0]).join(" ") === "`+order+`"`)
		if i == 0 {
			eval[bool](page, `window.focused = document.querySelector("#incidents tr:last-child button"), focused.focus(), true`)
		}
		if !eval[bool](page, "document.activeElement === focused") {
			t.Fatalf("the focus is lost in the order %s", order)
		}
	}
}

// TestPhoneInABrowser checks that incidents and overrides can be read without scrolling sideways, and
// that their times have a date and a zone.
func TestPhoneInABrowser(t *testing.T) {
	s, page := openScripted(t)
	s.setIncidents(ongoing("payments", 40), ongoing("cart", 10))
	s.set("writable", true)
	s.set("signs", true)
	s.set("overrides", []map[string]any{{
		"id": "1", "kind": "drain", "service": "payments", "endpoint": "10.0.3.7:8080", "author": "alice", "reason": "maintenance", "expires": memberTime.Add(24 * time.Hour),
	}})
	page.until("the rows", says("#incidents", "cart")+" && "+says("#overrides", "alice"))
	if !eval[bool](page, says("#overrides", "11 Jan 02:00:00 GMT+9")) {
		t.Errorf("the override has no date or no zone: %s", eval[string](page, `document.querySelector("#overrides").innerText`))
	}
	page.do("the size", chromedp.EmulateViewport(390, 800))
	const hidden = `[...document.querySelectorAll("#incidents td, #overrides td")].filter((td) => td.getBoundingClientRect().right > 390).map((td) => td.textContent)`
	if cells := eval[[]string](page, hidden); len(cells) > 0 {
		t.Errorf("these cells are off the screen: %q", cells)
	}
	page.shoot("tables")
}

// TestDoubleClickInABrowser checks that an override is sent once, whether the second click or key
// press comes before or after the response.
func TestDoubleClickInABrowser(t *testing.T) {
	s, page := openScripted(t)
	s.set("writable", true)
	s.set("signs", true)
	page.until("the form", `!document.querySelector("#order").hidden`)
	eval[bool](page, `{
		window.sent = 0
		const realFetch = fetch
		window.fetch = (url, options) => {
			if (options?.method !== "POST") return realFetch(url, options)
			sent++
			return Promise.resolve(Response.json({ override: { kind: "freeze", service: "cart" } }))
		}
		window.click = (detail) => document.querySelector("#order-send").dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true, detail }))
		document.querySelector("#order").service.value = "cart"
		document.querySelector("#order").reason.value = "test"
		true
	}`)
	if n := eval[int](page, "click(0), click(0), sent"); n != 1 {
		t.Errorf("two key presses before the response sent %d requests", n)
	}
	page.until("the response", says("#order-told", "in force"))
	page.do("a second Enter", chromedp.SendKeys("#order [name=reason]", kb.Enter))
	if n := eval[int](page, "sent"); n != 1 {
		t.Errorf("after an Enter that follows the response, %d requests were sent", n)
	}
	page.do("the next reason", chromedp.SendKeys("#order [name=reason]", "again"))
	if n := eval[int](page, "sent = 0, click(2), sent"); n != 0 {
		t.Errorf("the second click of a double click sent %d requests", n)
	}
	if n := eval[int](page, "sent = 0, click(1), sent"); n != 1 {
		t.Errorf("a later click sent %d requests", n)
	}
}

// TestStaleTitleInABrowser checks that the title shows stale data when there is no root cause.
func TestStaleTitleInABrowser(t *testing.T) {
	s, page := openScripted(t)
	s.mu.Lock()
	s.snapshot = nil
	s.mu.Unlock()
	page.until("the title", `document.title === "Stale data – no cluster – Murmuration"`)
}

// TestHiddenTabInABrowser checks that the title of a hidden tab shows a new root cause, and that it
// calls the data stale only if the process does not respond.
func TestHiddenTabInABrowser(t *testing.T) {
	s, page := openScripted(t)
	eval[bool](page, `{
		window.titles = []
		new MutationObserver(() => titles.push(document.title)).observe(document.querySelector("title"), { childList: true })
		Object.defineProperty(document, "hidden", { value: true })
		document.dispatchEvent(new Event("visibilitychange"))
	}`)
	page.until("the polling", says("#stream", "polling"))

	// A browser may delay the timers of a hidden tab for a minute.
	eval[bool](page, `{
		const now = performance.now.bind(performance)
		const realSetTimeout = setTimeout
		let delay = 0
		performance.now = () => now() + delay
		window.setTimeout = (...args) => {
			delay += 60000
			window.delayed = true
			return realSetTimeout(...args)
		}
		true
	}`)
	page.until("a delayed timer", "window.delayed === true")
	s.set("health", diagnostics.Health{
		RootCauses: []inspect.RootCause{{Kind: inspect.CulpritService, Service: "cart", LookAt: "cart", Since: memberTime}},
	})
	page.until("the root cause", `document.title.startsWith("cart is failing")`)
	if stale := eval[[]string](page, `titles.filter((title) => /Stale|Last known/.test(title))`); len(stale) > 0 {
		t.Errorf("the process is healthy, but the titles were %q", stale)
	}

	s.mu.Lock()
	s.snapshot = nil
	s.mu.Unlock()
	page.until("stale data", `document.title.startsWith("Last known: cart is failing")`)
}
