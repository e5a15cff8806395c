package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// tiers is an application of real members that call each other by HTTP. The programs web and mobile
// call orders, which calls payments, which calls the provider bank. The program reports only calls search.
type tiers struct {
	*testing.T
	seeds     []string
	consoles  map[string]string // the URL of one console of each program
	bankHangs atomic.Bool
}

func startTiers(t *testing.T) *tiers {
	t.Helper()
	a := &tiers{T: t, consoles: map[string]string{}}
	bank := a.listen(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if a.bankHangs.Load() {
			<-r.Context().Done()
		}
	}))
	search := a.listen(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	payments := a.service("payments", "bank", []failover.Endpoint{{Name: "bank-api", URL: bank}})
	orders := a.service("orders", "payments", payments)
	a.frontend("web", "orders", orders)
	a.frontend("mobile", "orders", orders)
	a.frontend("reports", "search", []failover.Endpoint{{Name: "search-1", URL: search}})
	return a
}

func (a *tiers) listen(h http.Handler) (url string) {
	s := httptest.NewServer(h)
	a.Cleanup(s.Close)
	return s.URL
}

// replica starts a member of a program. It returns a function that calls a service, and reports success.
func (a *tiers) replica(program, service string, endpoints []failover.Endpoint) func(context.Context) bool {
	m := live.Join(a, 1, gossip.Config{Cluster: "shop", Program: program, Seeds: a.seeds})[0]
	a.seeds = append(a.seeds, m.Addr())
	a.consoles[program] = a.listen(console.Handler(m, console.Options{Logger: slog.New(slog.DiscardHandler)}))
	g, err := failover.New(service, failover.Config{Cluster: m, Endpoints: endpoints})
	if err != nil {
		a.Fatal(err)
	}
	a.Cleanup(func() { _ = g.Close() })
	client := &http.Client{Transport: failoverhttp.NewTransport(g, nil)}
	return func(ctx context.Context) bool {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+service, http.NoBody)
		if err != nil {
			a.Error(err)
			return false
		}
		resp, err := client.Do(req)
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}
}

// service starts two replicas of a program that calls a dependency for each request.
func (a *tiers) service(program, dependency string, endpoints []failover.Endpoint) (own []failover.Endpoint) {
	for i := range 2 {
		call := a.replica(program, dependency, endpoints)
		url := a.listen(retryhttp.Internal(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !call(r.Context()) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})))
		own = append(own, failover.Endpoint{Name: fmt.Sprintf("%s-%d", program, i+1), URL: url, Internal: true})
	}
	return own
}

// frontend starts a replica that calls a service ten times a second.
func (a *tiers) frontend(program, service string, endpoints []failover.Endpoint) {
	call := a.replica(program, service, endpoints)
	var callers sync.WaitGroup
	a.Cleanup(callers.Wait)
	callers.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); a.Context().Err() == nil; <-tick {
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(a.Context(), 2*time.Second)
				defer cancel()
				call(ctx)
			})
		}
	})
}

// steps is an expression for the names in the diagrams, callers first.
const steps = `[...document.querySelectorAll("#root-causes .step b")].map((b) => b.textContent).join(" ")`

// TestRootCauseInABrowser checks that a victim's console and a bystander's both begin with the
// provider that hangs below four tiers. The top of its screenshot root-cause-1280-light is
// docs/console.png.
func TestRootCauseInABrowser(t *testing.T) {
	b := browse(t)
	a := startTiers(t)
	quiet := says("#headline", "Calls succeed, and nothing is restricted") +
		` && document.title === "shop – Murmuration" && document.querySelector("#root-causes").hidden`
	rootCause := says("#headline", "Root cause: bank is ") + ` && document.title.startsWith("bank is ") && ` +
		steps + ` === "mobile web orders payments bank" && ` + says("#root-causes", "mobile, orders, payments, web") + " && " + says("#root-causes", "6 members")

	victim := b.open(a.consoles["web"])
	victim.until("a quiet day", quiet+" && "+says("#mode", "7 members, coordinated"))
	a.bankHangs.Store(true)
	victim.until("the root cause", rootCause+" && "+says("#local", "calls to orders fail; look at bank"))

	bystander := b.open(a.consoles["reports"])
	bystander.until("the root cause", rootCause+" && "+says("#local", "Calls succeed"))
	bystander.shoot("root-cause-elsewhere")
	victim.shoot("root-cause")

	a.bankHangs.Store(false)
	bystander.until("the recovery", quiet)
}

// staged is the console of a member without a cluster, whose snapshots get the root causes of given reports.
type staged struct {
	http.Handler
	causes atomic.Pointer[[]inspect.RootCause] // nil makes the console unavailable
}

func (s *staged) report(reports ...culprit.Report) { s.causes.Store(new(culprit.Roots(reports))) }

func (s *staged) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/api/v1/stream" {
		s.Handler.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, "retry: 100\n\n") // The browser reconnects for each snapshot.
	causes := s.causes.Load()
	if causes == nil {
		return
	}
	plain := httptest.NewRecorder()
	s.Handler.ServeHTTP(plain, httptest.NewRequestWithContext(r.Context(), http.MethodGet, "/api/v1/snapshot", http.NoBody))
	var snapshot map[string]any
	if err := json.Unmarshal(plain.Body.Bytes(), &snapshot); err != nil {
		panic(err)
	}
	snapshot["health"].(map[string]any)["root_causes"] = causes
	text, err := json.Marshal(snapshot)
	if err != nil {
		panic(err)
	}
	_, _ = fmt.Fprintf(w, "event: snapshot\ndata: %s\n\n", text)
}

// TestKindsOfRootCausesInABrowser checks the page for each kind of root cause, for the most and the
// longest paths, for hostile names, and when the snapshots stop.
func TestKindsOfRootCausesInABrowser(t *testing.T) {
	b := browse(t)
	s := &staged{Handler: console.Handler(nil, console.Options{Logger: slog.New(slog.DiscardHandler)})}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	since := time.Now().Add(-time.Minute)
	members := 0
	report := func(program, service string, c inspect.Culprit) culprit.Report {
		members++
		return culprit.Report{
			Member: fmt.Sprintf("%s-%d", program, members), Addr: fmt.Sprintf("10.0.0.%d:7960", members), Program: program,
			Finding: culprit.Finding{Service: service, Culprit: c, Cause: inspect.CauseUnresponsive, Since: since, Affected: true},
		}
	}
	itself := inspect.Culprit{Kind: inspect.CulpritService}
	below := func(chain ...string) inspect.Culprit {
		return inspect.Culprit{Kind: inspect.CulpritDependency, Chain: chain}
	}
	pod := inspect.Culprit{Kind: inspect.CulpritEndpoint, Endpoint: "10.0.3.7:8080"}
	harmless := []culprit.Report{report("web", "cart", pod), report("web", "cart", pod)}
	for i := range harmless {
		harmless[i].Affected = false
	}

	s.report(harmless...)
	page := b.open(server.URL)
	page.until("a bad pod", says("#headline", "↷ Most calls succeed, but endpoint 10.0.3.7:8080 of cart is unresponsive")+
		` && !document.querySelector("#root-causes .paths").checkVisibility()`)
	page.shoot("root-cause-harmless")

	s.report(
		report("batch", "stock", inspect.Culprit{Kind: inspect.CulpritFlood}), report("orders", "stock", itself), report("web", "orders", below("stock")),
		report("mobile", "search", inspect.Culprit{Kind: inspect.CulpritNetworkPath}),
		report("admin", "ledger", below()), report("admin", "ledger", below()),
		report("web", "cart", pod), report("web", "cart", pod),
	)
	page.until("four root causes", says("#headline", "✕ Root causes: a replica of batch is flooding stock; ")+" && "+says("#headline", "and 2 more")+
		` && document.querySelectorAll("#root-causes .culprit").length === 4`)
	const marked = `[...document.querySelectorAll("#root-causes > li")].filter((li) => li.innerText.includes("one member's word")).map((li) => li.querySelector("h3").textContent)`
	if got := eval[[]string](page, marked); len(got) != 1 || !strings.HasPrefix(got[0], "Look at the network path of mobile-") {
		t.Errorf("these are marked as unconfirmed: %q", got)
	}
	page.shoot("root-cause-kinds")

	long := evil + strings.Repeat("W", 60)
	var many []culprit.Report
	for i := range 16 {
		name := func(role string) string { return fmt.Sprintf("%s-%02d.production.svc.cluster.local", role, i) }
		many = append(many, report(name("program"), name("gateway"), below(name("a"), name("b"), name("c"), name("d"), fmt.Sprint("shard-", i/4), "pay\u202estnem", long)))
	}
	s.report(many...)
	page.until("16 paths", says("#root-causes", long)+` && document.querySelectorAll("#root-causes .affected").length === 16`)
	if eval[bool](page, `"pwned" in window || document.querySelector("main img") !== null || (document.title + document.body.innerHTML).includes("\u202e")`) {
		t.Error("a name was taken for markup, or reverses the text after it")
	}
	page.shoot("root-cause-long")

	s.report(report("web", "orders", below("bank")), report("orders", "bank", itself), report("orders", "bank", itself))
	page.until("one path", steps+` === "web orders bank"`)
	const description = `document.querySelector("#root-causes [role=img]").ariaLabel`
	if got, want := eval[string](page, description), "Paths to the root cause: orders calls bank; web calls orders, which calls bank; bank is unresponsive."; got != want {
		t.Errorf("a screen reader says %q, want %q", got, want)
	}
	s.causes.Store(nil)
	page.until("stale data", says("#headline", "Last known: ✕ Root cause: bank is unresponsive")+
		` && document.title.startsWith("Last known: bank") && document.querySelector("#root-causes > .none") !== null`)
	page.shoot("root-cause-stale")
}
