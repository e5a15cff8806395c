package failover_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// TestRouteFailureIsIsolated checks that a route which fails at all endpoints opens only its own
// breakers, and uses the group's retry budget.
func TestRouteFailureIsIsolated(t *testing.T) {
	c := grouptest.Quick("a", "b")
	c.Budget = retry.BudgetConfig{Ratio: .1, Burst: 5}
	g := grouptest.New(t, c)
	reports := g.Route("reports")
	for range 20 {
		_, _ = call(t, reports, "a", "b")
	}
	if !opened(t, reports, "a") || !opened(t, reports, "b") || opened(t, g, "a") || opened(t, g, "b") {
		t.Errorf("reports: %+v; all others: %+v", reports.Explain().Endpoints, g.Explain().Endpoints)
	}
	wants(t, g, true, []string{"a"})
	if x := g.Explain(); x.BudgetTokens > 3 || x.BudgetTokens != reports.Explain().BudgetTokens {
		t.Errorf("the budget has %v tokens left, and that of the route %v; want few, and the same", x.BudgetTokens, reports.Explain().BudgetTokens)
	}
	if g.Route("reports") != reports || reports.Route("reports") != reports || g.Route("") != g || reports.Route("") != g {
		t.Error("a name does not always lead to the same route")
	}
	if s := reports.Service(); s != "svc/reports" {
		t.Errorf("the route is called %q", s)
	}
}

// TestRouteSettings checks that a route has the timeout and the attempts that the configuration
// gives it.
func TestRouteSettings(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c")
		c.Retry.AttemptTimeout = time.Second
		c.Retry.Hedge = &retry.Hedge{Delay: time.Millisecond}
		c.Routes = map[string]failover.Route{"reports": {AttemptTimeout: time.Minute, MaxAttempts: 1}, "search": {AttemptTimeout: -1}}
		g := grouptest.New(t, c)
		for _, tc := range []struct {
			route    string
			limit    time.Duration
			attempts int
		}{{"", time.Second, 3}, {"stock", time.Second, 3}, {"reports", time.Minute, 1}, {"search", 0, 3}} {
			n, limit := 0, time.Duration(0)
			_ = g.Route(tc.route).Do(retry.WithoutHedge(t.Context()), func(ctx context.Context, _ failover.Endpoint) error {
				if end, ok := ctx.Deadline(); ok {
					limit = time.Until(end)
				}
				n++
				return grouptest.ErrDown
			})
			if n != tc.attempts || limit != tc.limit {
				t.Errorf("%q: %d attempts of up to %v, want %d of %v", tc.route, n, limit, tc.attempts, tc.limit)
			}
		}
	})
}

// TestRoutesShareEndpoints checks that changes to the endpoints of a group also apply to its
// routes.
func TestRoutesShareEndpoints(t *testing.T) {
	c := grouptest.Quick("a", "b")
	g := grouptest.New(t, c)
	early := g.Route("early")
	if err := early.Drain("a"); err != nil {
		t.Fatal(err)
	}
	for _, r := range []*failover.Group{g, early, g.Route("late")} {
		wants(t, r, true, []string{"b"})
	}
	var told []string
	defer early.Watch(func(e []failover.Endpoint) { told = append(told, e[0].Name) })()
	if err := early.Update(grouptest.Quick("c", "a").Endpoints); err != nil {
		t.Fatal(err)
	}
	for _, r := range []*failover.Group{g, early, g.Route("late"), g.Route("later")} {
		wants(t, r, true, []string{"c"})
		wants(t, r, true, []string{"c", "a"}, "c")
	}
	if !slices.Equal(told, []string{"a", "c"}) {
		t.Errorf("a watcher was told of %q", told)
	}
	_ = early.Close()
	wants(t, early, true, []string{"c"})
	_ = g.Close()
	for _, r := range []*failover.Group{early, g.Route("late"), g.Route("new")} {
		if err := r.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != failover.ErrClosed {
			t.Errorf("after Close: %v", err)
		}
	}
}

// TestRoutesAreBounded checks that route names chosen by clients can neither fill the cluster's
// service slots nor displace configured routes.
func TestRoutesAreBounded(t *testing.T) {
	c := grouptest.Quick("a")
	c.Routes = map[string]failover.Route{"reports": {MaxAttempts: 1}, "search": {}}
	g := grouptest.New(t, c)
	g.Route("search")
	g.Route("\xff") // shares "other"
	seen := map[string]bool{}
	for i := range 1000 {
		seen[g.Route(fmt.Sprint("user-", i)).Service()] = true
	}
	if len(seen) != 16+1 || !seen["svc/other"] {
		t.Errorf("%d routes for 1000 names: %v", len(seen), seen)
	}
	for name, want := range map[string]string{
		"reports": "svc/reports", "user-3": "svc/user-3", "user-999": "svc/other", "\xff": "svc/other", strings.Repeat("x", 100): "svc/other",
	} {
		if got := g.Route(name).Service(); got != want {
			t.Errorf("the route %q is %q, want %q", name, got, want)
		}
	}
	c.Routes = map[string]failover.Route{"": {}, strings.Repeat("x", 61): {}}
	var bad *failover.ConfigError
	if _, err := failover.New("svc", c); !errors.As(err, &bad) || bad.Field != "Routes" {
		t.Errorf("names that cannot be used: %v", err)
	}
}

// services is a cluster with several services.
type services map[string]*upstream.Service

func (s services) CoordService(name string) coord.Service {
	if s[name] == nil {
		s[name] = upstream.NewService(name)
	}
	return s[name]
}

// TestRoutesInCluster checks that each route has its own advice, and that a routing override
// applies to all routes.
func TestRoutesInCluster(t *testing.T) {
	all := services{}
	c := grouptest.Quick("a", "b")
	siblings(&c)
	c.Cluster = all
	g := grouptest.New(t, c)
	reports := g.Route("reports")
	grouptest.Advise(all["svc/reports"], "a", model.Advice{AdmitRatio: 0, Mode: inspect.RetryNone, Source: inspect.SourceCluster})
	grouptest.Advise(all["svc/reports"], "b", model.Advice{AdmitRatio: 0, Mode: inspect.RetryNone, Source: inspect.SourceCluster})
	wants(t, g, true, []string{"a"})
	var open *breaker.OpenError
	if _, err := call(t, reports); !errors.As(err, &open) || open.Service != "svc/reports" {
		t.Errorf("the dimmed route: %v", err)
	}
	grouptest.Advise(all["svc/reports"], "a", grouptest.Healthy)
	grouptest.Advise(all["svc/reports"], "b", grouptest.Healthy)
	wants(t, reports, true, []string{"a"})
	grouptest.Advise(all["svc"], "a", grouptest.Overridden(model.Overrides{Routing: grouptest.Override(inspect.Drain)}))
	wants(t, g, true, []string{"b"})
	wants(t, reports, true, []string{"b"})
	wants(t, g.Route("late"), true, []string{"b"})
	grouptest.Advise(all["svc"], "a", grouptest.Healthy)
	wants(t, reports, true, []string{"a"})
}
