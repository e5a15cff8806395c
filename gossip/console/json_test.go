package console_test

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	mount   = "/debug/murmuration/"
	evil    = `<img src=x onerror=alert(1)>`
	keyText = "0123456789abcdef0123456789ABCDEF"
)

var paths = []string{
	"", "app.js", "page.js", "dom.js", "status.js", "causes.js", "rootcauses.js", "services.js", "decisions.js", "incidents.js", "overrides.js", "plots.js", "words.js", "style.css", "icon.svg", "uplot/uPlot.iife.min.js", "uplot/uPlot.min.css", "uplot/LICENSE",
	"api/v1/snapshot", "api/v1/health", "api/v1/members", "api/v1/services", "api/v1/endpoints", "api/v1/decisions", "api/v1/history", "api/v1/incidents", "api/v1/overrides",
}

// TestJSON has three members throttle an endpoint, and checks the responses of all paths.
func TestJSON(t *testing.T) {
	t.Parallel()
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testJSON)
}

func testJSON(t testing.TB) {
	key, pub := operatorKey(1)
	members := live.Join(t, 3, gossip.Config{Cluster: "shop", Zone: "eu", Keys: [][]byte{[]byte(keyText)}, Operators: []ed25519.PublicKey{pub}})
	m := members[0]
	mux := http.NewServeMux()
	mux.Handle(mount, console.Handler(m, quiet))
	at := serve(t, mux).URL + mount
	retry.NewBudget(retry.BudgetConfig{Service: "payments", Cluster: m})
	eps := make([]*upstream.Endpoint, len(members))
	for i, c := range members {
		eps[i] = upstream.Resolve(c, "payments").Endpoint(evil)
	}
	upstream.Resolve(m, "search").Endpoint("primary")
	upstream.Resolve(m, "search").Log().Add(model.Decision{At: time.Now(), Endpoint: "primary", State: "open"})

	dimmed := func() bool {
		for _, ep := range eps {
			fail(ep)
		}
		return len(m.Members()) == 3 && diagnostics.Of(m).Endpoints()[0].DecidedBy == "cluster" && diagnostics.Of(m).Decisions(1)[0].AdmitRatio < 1
	}
	clustertest.Poll(t, "a verdict", dimmed)
	clustertest.Poll(t, "a point of history", func() bool {
		dimmed()
		h := diagnostics.Of(m).History("payments", time.Time{}).Series
		return len(h) == 1 && len(h[0].Points) > 1
	})

	h := read[diagnostics.Health](t, at+"api/v1/health")
	if h.Mode == gossip.ModeAlone || h.Members != 3 || h.Name == "" || h.Services != 2 {
		t.Errorf("health %+v", h)
	}
	shown := read[[]diagnostics.Member](t, at+"api/v1/members")
	same := func(a diagnostics.Member, b gossip.Member) bool {
		return a.Name == b.Name && a.Addr == b.Addr && a.Zone == b.Zone && a.Program == b.Program && a.Program != "" && a.Self == b.Self
	}
	if !slices.EqualFunc(shown, m.Members(), same) || len(shown) != 3 {
		t.Errorf("members %+v", shown)
	}
	for _, x := range shown { // all three report on payments, and all three are its aggregators
		if x.Self != x.Heard.IsZero() || x.Self != (x.Trust == nil) || !x.Self && (*x.Trust < 0 || *x.Trust > 1) {
			t.Errorf("of %s: heard %v, trust %v", x.Name, x.Heard, x.Trust)
		}
	}
	check := func(what string, all []endpoint) {
		t.Helper()
		if len(all) != 2 {
			t.Fatalf("%s: endpoints %+v", what, all)
		}
		e := all[0]
		if e.Service != "payments" || e.Name != evil || e.DecidedBy != "cluster" || e.Retries != "none" || e.Cause != inspect.CauseUnresponsive || e.Fresh < 2 || e.Evidence.Failures == 0 || e.Evidence.Aggregator == "" {
			t.Errorf("%s: %+v", what, e.Endpoint)
		}
		if e.Load == nil || e.Load.Wanted <= 0 || e.Load.OK != 0 || e.Last == nil || e.Last.Source != inspect.SourceCluster || e.Last.Endpoint != evil {
			t.Errorf("%s: load %+v, last %+v", what, e.Load, e.Last)
		}
		if len(e.Verdicts) != 3 {
			t.Errorf("%s: verdicts %+v", what, e.Verdicts)
		}
		for _, v := range e.Verdicts {
			if v.Aggregator == "" || v.State != "dim" || v.AdmitRatio >= 1 || v.Retries != "none" || !v.Fresh || v.Age < 0 {
				t.Errorf("%s: verdict %+v", what, v)
			}
		}
		if e := all[1]; e.Service != "search" || e.Name != "primary" || e.AdmitRatio != 1 || e.DecidedBy != "local" || e.Last == nil || e.Last.State != "open" {
			t.Errorf("%s: %+v, last %+v", what, e.Endpoint, e.Last)
		}
	}
	check("endpoints", read[[]endpoint](t, at+"api/v1/endpoints"))
	s := read[snapshot](t, at+"api/v1/snapshot")
	check("snapshot", s.Endpoints)
	if s.Cluster != "shop" || s.Zone != "eu" || s.Seq == 0 || time.Since(s.At) > time.Minute || len(s.Members) != 3 || s.Health.Name != h.Name || s.Overrides == nil {
		t.Errorf("snapshot %+v", s)
	}
	for _, all := range [][]inspect.Service{s.Services, read[[]inspect.Service](t, at+"api/v1/services")} {
		if len(all) != 2 || all[0].Service != "payments" || all[0].Cause != inspect.CauseUnresponsive || all[0].DecidedBy != inspect.SourceCluster || all[1].Cause != "" {
			t.Errorf("services %+v", all)
		}
	}
	if len(s.Budgets) != 1 || s.Budgets[0].Service != "payments" || s.Budgets[0].Start < budget.MinClusterBurst {
		t.Errorf("budgets %+v", s.Budgets)
	}
	all := read[[]diagnostics.Decision](t, at+"api/v1/decisions")
	if n := len(all); n < 2 || all[n-1].Service != "search" || all[n-1].Source != inspect.SourceLocal || all[0].Service != "payments" || all[0].AdmitRatio >= 1 {
		t.Errorf("decisions %+v", all)
	}
	if some := read[[]diagnostics.Decision](t, at+"api/v1/decisions?service=search"); len(some) != 1 || some[0].Endpoint != "primary" {
		t.Errorf("decisions about search %+v", some)
	}
	past := read[history](t, at+"api/v1/history?service=payments")
	if past.Without != 0 || len(past.Series) != 1 || past.Series[0].Endpoint != evil {
		t.Fatalf("history %+v", past)
	}
	q := past.Series[0]
	if n := len(q.At); n < 2 || len(q.AdmitRatio) != n || len(q.Demand) != n || len(q.Retries) != n || slices.Max(q.Failed) <= 0 || slices.Max(q.Wanted) <= 0 || slices.Max(q.OK) != 0 {
		t.Errorf("history %+v", q)
	}
	if later := read[history](t, fmt.Sprintf("%sapi/v1/history?since=%d", at, q.At[len(q.At)-1]+int64(time.Hour/time.Millisecond))); len(later.Series) != 2 || len(later.Series[0].At) != 0 {
		t.Errorf("of the future: %+v", later)
	}
	if r, _ := get(t, at+"api/v1/history?since=yesterday"); r.StatusCode != http.StatusBadRequest {
		t.Errorf("since yesterday: %s", r.Status)
	}

	order, err := gossip.SignOverride(key, "shop", gossip.Override{
		Kind: gossip.Drain, Service: "payments", Endpoint: evil, Author: evil, Reason: evil, Issued: time.Now(), Expires: time.Now().Add(time.Hour),
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.PlaceOverride(order); err != nil {
		t.Fatal(err)
	}

	// No response contains a name as markup, and none contains a key.
	_, index := get(t, serve(t, console.Handler(nil, quiet)).URL+"/")
	for _, p := range paths {
		_, body := get(t, at+p)
		if strings.Contains(body, evil) || p == "" && body != index {
			t.Errorf("%s has a name as it is", p)
		}
		if strings.HasPrefix(p, "api/") && p != "api/v1/health" && p != "api/v1/members" && p != "api/v1/incidents" && !strings.Contains(body, `\u003cimg src=x onerror=alert(1)\u003e`) {
			t.Errorf("%s lacks the name: %s", p, body)
		}
		lower := strings.ToLower(body)
		for _, secret := range []string{
			keyText, hex.EncodeToString([]byte(keyText)), base64.StdEncoding.EncodeToString([]byte(keyText)), base64.RawURLEncoding.EncodeToString([]byte(keyText)),
			strings.Trim(strings.Join(strings.Fields(fmt.Sprint([]byte(keyText))), ","), "[]"),
		} {
			if strings.Contains(lower, strings.ToLower(secret)) {
				t.Errorf("%s shows a key", p)
			}
		}
	}
}

// TestNoCluster checks that the console works without a cluster and with a closed one, and
// says so.
func TestNoCluster(t *testing.T) {
	closed := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	upstream.Resolve(closed, "payments").Endpoint("eu")
	shown := serve(t, console.Handler(closed, quiet)).URL
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ at, cluster, reason string }{
		{serve(t, console.Handler(nil, console.Options{})).URL, "", "gossip.Join was not called"},
		{shown, "shop", "closed"},
	} {
		for _, p := range paths {
			if r, body := get(t, tt.at+"/"+p); r.StatusCode != http.StatusOK || strings.Contains(body, "null") && strings.HasPrefix(p, "api/") {
				t.Errorf("%s: %s %s", p, r.Status, body)
			}
		}
		s := read[snapshot](t, tt.at+"/api/v1/snapshot")
		if s.Cluster != tt.cluster || s.Health.Mode != gossip.ModeAlone || !strings.Contains(s.Health.Reason, tt.reason) || len(s.Endpoints) != 0 {
			t.Errorf("snapshot %+v", s)
		}
	}
}

// TestBounds checks that a snapshot leaves out what is beyond its limits, and counts it.
func TestBounds(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testBounds)
}

func testBounds(t testing.TB) {
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/"
	for i := range 10 {
		s := upstream.Resolve(m, fmt.Sprintf("svc-%02d", i))
		for j := range 60 {
			s.Endpoint(fmt.Sprint(j))
			s.Log().Add(model.Decision{At: time.Now(), Endpoint: fmt.Sprint(j), State: "closed"})
		}
	}
	b := breaker.New("59", breaker.Config{Service: "svc-09", Cluster: m, ConsecutiveFailures: 1})
	_ = b.Do(t.Context(), func(context.Context) error { return errors.New("down") })
	clustertest.Poll(t, "a count of those without history", func() bool { return diagnostics.Of(m).History("", time.Now()).Without == 600-256 })
	s := read[snapshot](t, at+"snapshot")
	if len(s.Endpoints) != 512 || s.EndpointsLeftOut != 88 || s.HistoryWithout != 600-256 || len(s.Decisions) != 200 {
		t.Errorf("%d endpoints and %d left out, %d without history, %d decisions", len(s.Endpoints), s.EndpointsLeftOut, s.HistoryWithout, len(s.Decisions))
	}
	if e := s.Endpoints[0]; e.Service != "svc-09" || e.Name != "59" {
		t.Errorf("that in trouble does not come first: %+v", e.Endpoint)
	}
	if all := read[[]endpoint](t, at+"endpoints"); len(all) != 600 {
		t.Errorf("%d endpoints of 600", len(all))
	}
	if all := read[[]diagnostics.Decision](t, at+"decisions?service=svc-03"); len(all) != 60 {
		t.Errorf("%d decisions of 60", len(all))
	}
}
