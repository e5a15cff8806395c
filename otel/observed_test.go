package otel_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

func join(t *testing.T, c gossip.Config) *gossip.Cluster {
	t.Helper()
	c.Cluster = "test"
	return live.Join(t, 1, c)[0]
}

// The cluster's metrics are the values of its Health when metrics are collected.
func TestObservedClusterHealth(t *testing.T) {
	l := newLab(t)
	other := join(t, gossip.Config{})
	hooks, met := l.Gossip(), make(chan struct{}, 1)
	hooks.MembersChanged = func(n int) {
		if n == 2 {
			met <- struct{}{}
		}
	}
	m := join(t, gossip.Config{Seeds: []string{other.Addr()}, Hooks: hooks})
	<-met
	for tick := time.NewTicker(10 * time.Millisecond); diagnostics.Of(m).Health().PacketsIn == 0 || diagnostics.Of(m).Health().PacketsOut == 0; {
		<-tick.C
	}
	svc := upstream.Resolve(m, "svc")
	svc.Endpoint("a").Publish(model.Advice{
		AdmitRatio: model.RatioOf(.2), Mode: inspect.RetryNone, Source: inspect.SourceCluster, FreshVerdicts: 3,
	})
	svc.Endpoint("https://user:secret@b.example/x").Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3})

	got := l.metrics()
	for key, want := range map[string]string{
		"cluster.member.count{}":                         "2 {member}",
		"cluster.member.missing{}":                       "0 {member}",
		"cluster.trust{}":                                "1 1",
		"cluster.disagreement{}":                         "0 {verdict}",
		"cluster.own_path{}":                             "0 {endpoint}",
		"cluster.verdict.age{quantile=0.5}":              "0 s",
		"cluster.verdict.age{quantile=0.99}":             "0 s",
		"cluster.mode{mode=alone}":                       "0 1",
		"cluster.mode{mode=degraded}":                    "0 1",
		"cluster.mode{mode=coordinated}":                 "1 1",
		"cluster.drop{reason=stranger}":                  "", // until there is one
		"cluster.drop{reason=not-decrypted}":             "0 {message}",
		"endpoint.phi{endpoint=a service=svc}":           "0.2 1", // 13107 of 65535
		"endpoint.phi{endpoint=b.example service=svc}":   "1 1",
		"endpoint.spill{endpoint=a service=svc}":         "0 1", // a throttled endpoint accepts no spillover traffic
		"endpoint.spill{endpoint=b.example service=svc}": "1 1",
	} {
		if got[key] != want {
			t.Errorf("%s is %q, want %q", key, got[key], want)
		}
	}
	for _, key := range []string{
		"cluster.io{network.io.direction=receive}", "cluster.io{network.io.direction=transmit}",
		"cluster.packet{network.io.direction=receive}", "cluster.packet{network.io.direction=transmit}",
	} {
		if v := got[key]; v == "" || strings.HasPrefix(v, "0 ") {
			t.Errorf("%s is %q", key, v)
		}
	}
	for key := range got {
		if strings.Contains(key, "secret") {
			t.Errorf("a secret is told: %s", key)
		}
	}

	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	got = l.metrics()
	if got["cluster.mode{mode=alone}"] != "1 1" || got["endpoint.phi{endpoint=a service=svc}"] != "" {
		t.Errorf("of a closed cluster: %v", got)
	}
}

// The metrics show the restrictions that can apply while the admit ratio is 1: retries are off,
// limited or paused, or the local breaker is open.
func TestObservedRestrictionsAtFullAdmitRatio(t *testing.T) {
	l := newLab(t)
	m := join(t, gossip.Config{Hooks: l.Gossip()})
	b := breaker.New("broken", breaker.Config{Service: "svc", Cluster: m, ConsecutiveFailures: 1})
	_ = b.Do(t.Context(), func(context.Context) error { return errDown })

	var got map[string]string
	clustertest.WithAdvice(upstream.Resolve(m, "svc"), map[string]model.Advice{
		"off":     {AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster},
		"limited": {AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Source: inspect.SourceCluster},
		"asked":   {AdmitRatio: model.AdmitAll, PushbackUntil: clock.Now() + time.Hour},
	}, func() { got = l.metrics() })
	for endpoint, want := range map[string]struct{ all, ratio, none, open string }{
		"off":     {"0 1", "0 1", "1 1", "0 1"},
		"limited": {"0 1", "1 1", "0 1", "0 1"},
		"asked":   {"1 1", "0 1", "0 1", "0 1"},
		"broken":  {"0 1", "0 1", "1 1", "1 1"},
	} {
		mode := func(of string) string {
			return got["endpoint.retry_mode{endpoint="+endpoint+" retry_mode="+of+" service=svc}"]
		}
		of := "{endpoint=" + endpoint + " service=svc}"
		is := want
		is.all, is.ratio, is.none, is.open = mode("all"), mode("ratio"), mode("none"), got["breaker.open"+of]
		if is != want || got["endpoint.phi"+of] != "1 1" {
			t.Errorf("%s: %q, want %q", endpoint, is, want)
		}
		var wait float64
		if _, err := fmt.Sscanf(got["endpoint.pushback"+of], "%g s", &wait); err != nil || wait > 3600 || (wait > 3000) != (endpoint == "asked") {
			t.Errorf("%s: retries wait %v s, %v", endpoint, wait, err)
		}
	}
}

// The metrics show the concurrency limit and the in-flight requests of an unresponsive endpoint.
func TestObservedConcurrencyLimit(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		g := l.group(func(c *failover.Config) { c.Retry.AttemptTimeout, c.Retry.MaxAttempts = time.Second, 1 }, "a")
		calls := func(d time.Duration) {
			for range d / (50 * time.Millisecond) {
				go func() {
					_ = g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error { <-ctx.Done(); return ctx.Err() })
				}()
				time.Sleep(50 * time.Millisecond)
			}
		}
		of := "{endpoint=a service=svc}"
		_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { time.Sleep(100 * time.Millisecond); return nil })
		calls(400 * time.Millisecond)
		if got := l.metrics(); got["endpoint.window"+of] != "0 {call}" || got["endpoint.under_way"+of] != "8 {call}" {
			t.Errorf("calls hang: a window of %q, and %q under way", got["endpoint.window"+of], got["endpoint.under_way"+of])
		}
		calls(5 * time.Second)
		if got := l.metrics(); got["endpoint.window"+of] != "1 {call}" || got["endpoint.under_way"+of] != "1 {call}" {
			t.Errorf("nobody is answered: a window of %q, and %q under way", got["endpoint.window"+of], got["endpoint.under_way"+of])
		}
	})
}

// Removed endpoints are not observed, and do not count against the cardinality limit.
func TestRemovedEndpointsAreNotObserved(t *testing.T) {
	l := newLab(t)
	m := join(t, gossip.Config{Hooks: l.Gossip()})
	g := l.group(func(c *failover.Config) { c.Cluster = m }, "a")
	var got map[string]string
	for round := range 12 {
		var pods []failover.Endpoint
		for i := range failover.MaxEndpoints {
			pods = append(pods, failover.Endpoint{Name: fmt.Sprintf("pod-%d-%d", round, i)})
		}
		if err := g.Update(pods); err != nil {
			t.Fatal(err)
		}
		got = l.metrics()
	}
	told := 0
	for key := range got {
		if strings.HasPrefix(key, "endpoint.phi{endpoint=pod-11-") {
			told++
		} else if strings.HasPrefix(key, "endpoint.phi{") {
			t.Errorf("%s is told", key)
		}
	}
	if told != failover.MaxEndpoints {
		t.Errorf("%d endpoints are told of, want %d", told, failover.MaxEndpoints)
	}
}

// The drift metric is the number of replicas whose policy differs from that of the majority. It is
// not observed for services whose replicas all have the same policy.
func TestObservedDrift(t *testing.T) {
	l := newLab(t)
	a := join(t, gossip.Config{})
	b := join(t, gossip.Config{Seeds: []string{a.Addr()}, Hooks: l.Gossip()})
	upstream.Resolve(a, "svc").AddGroup(false).SetPolicy(coord.ValuesOf("a"))
	upstream.Resolve(b, "svc").AddGroup(false).SetPolicy(coord.ValuesOf("b"))
	got := l.metrics()
	for tick := time.NewTicker(10 * time.Millisecond); got["policy.drift{service=svc}"] == ""; got = l.metrics() {
		<-tick.C
		for _, m := range []*gossip.Cluster{a, b} {
			for _, service := range []string{"svc", "same"} {
				e := upstream.Resolve(m, service).Endpoint("e")
				e.CountDemand(0)
				e.Send(e.Advice(), time.Second, false, 0).End(model.Success, time.Millisecond)
			}
		}
	}
	if n := got["policy.drift{service=svc}"]; n != "1 {member}" {
		t.Errorf("%q differ", n)
	}
	if n, ok := got["policy.drift{service=same}"]; ok {
		t.Errorf("%q differ of a service without policies", n)
	}
}

// The budgets of one service are observed together, and only as long as they exist.
func TestObservedBudgets(t *testing.T) {
	l := newLab(t)
	budgets := func(n int) (all []*retry.Budget) {
		for range n {
			all = append(all, retry.NewBudget(retry.BudgetConfig{Service: "svc", Burst: 2, Hooks: l.Budget()}))
		}
		return all
	}
	kept := budgets(3)
	if got := l.metrics()["budget.level{service=svc}"]; got != "6 {token}" {
		t.Errorf("three budgets hold %q", got)
	}
	for range 3 { // more than are kept, but collected budgets free their slots
		budgets(400)
		runtime.GC()
	}
	if got := l.metrics()["budget.level{service=svc}"]; got != "6 {token}" {
		t.Errorf("with those that are gone they hold %q", got)
	}
	last := budgets(1)
	if got := l.metrics()["budget.level{service=svc}"]; got != "8 {token}" {
		t.Errorf("four budgets hold %q", got)
	}
	runtime.KeepAlive(kept)
	runtime.KeepAlive(last)
}

// However many services a process has, each instrument stays within its cardinality limit and
// aggregates the rest. The cluster counts the services that it does not coordinate.
func TestTenThousandServices(t *testing.T) {
	testenv.ThoroughOnly(t)
	virtualtime.Test(t, tenThousandServices) // in virtual time, so that no group does background work while the others are created
}

func tenThousandServices(t *testing.T) {
	const services, served = 10_000, 256
	l := newLab(t)
	m, err := gossip.Join(network.With(t.Context(), nettest.NewVirtual(1).Open), gossip.Config{
		Cluster: "test", Bind: "127.0.0.1:7960", Hooks: l.Gossip(), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	for i := range services {
		g, err := failover.New(fmt.Sprintf("svc-%d", i), failover.Config{
			Endpoints: []failover.Endpoint{{Name: "a"}}, Cluster: m, Hooks: l.Failover(),
			Retry: retry.Policy{Hooks: l.Retry()}, Budget: retry.BudgetConfig{Hooks: l.Budget()}, Breaker: breaker.Config{Hooks: l.Breaker()},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = g.Close() }() // or else those without a cluster have work for ten seconds
		if err := g.Do(t.Context(), inSequence()); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second / 4) // a tick
	series, calls := map[string]int{}, 0
	got := l.metrics()
	for key, value := range got {
		name, _, _ := strings.Cut(key, "{")
		series[name]++
		if name == "client.call.duration" {
			var n int
			if _, err := fmt.Sscanf(value, "%d:", &n); err != nil {
				t.Fatal(err)
			}
			calls += n
		}
	}
	for name, n := range series {
		if name == "endpoint.retry_mode" || name == "endpoint.avoided" {
			n /= 3 // modes, or faults
		}
		if name == "service.impact" {
			n /= 4
		}
		if n > 501 {
			t.Errorf("%s has %d series", name, n)
		}
	}
	if calls != services {
		t.Errorf("%d calls are counted of %d", calls, services)
	}
	// Several parts of a group ask for its service.
	const refused = "cluster.drop{reason=too-many-services}"
	if first, drop := got[refused], l.metrics()[refused]; !strings.HasPrefix(first, "0 ") || drop == "" || strings.HasPrefix(drop, "0 ") {
		t.Errorf("%q services are counted as refused, of %d, after %q", drop, services-served, first)
	}
}

// TestPodChurnKeepsServiceName checks that measurements keep the name of the service, however many
// endpoints it has had.
func TestPodChurnKeepsServiceName(t *testing.T) {
	l := newLab(t)
	pod := func(n int) []failover.Endpoint { return []failover.Endpoint{{Name: fmt.Sprint("10.0.0.", n)}} }
	g, err := failover.New("payments", failover.Config{Endpoints: pod(0), Retry: retry.Policy{Hooks: l.Retry()}})
	if err != nil {
		t.Fatal(err)
	}
	const pods = 700
	for n := range pods {
		if err := g.Update(pod(n)); err != nil {
			t.Fatal(err)
		}
		if err := g.Do(t.Context(), inSequence()); err != nil {
			t.Fatal(err)
		}
	}
	calls, beyond := 0, 0
	for at := range l.metrics() {
		if strings.HasPrefix(at, "client.attempt.duration{") {
			if calls++; !strings.Contains(at, "service=payments") {
				t.Errorf("a measurement of %s", at)
			}
			if strings.Contains(at, "_OTHER") {
				beyond++
			}
		}
	}
	if calls < 400 || calls > 600 || beyond != 1 {
		t.Errorf("%d sets of attributes, %d for what is beyond the bound", calls, beyond)
	}
}

// The key in use is reported by its fingerprint, and only while there is one.
func TestObservedKey(t *testing.T) {
	for _, keys := range [][][]byte{nil, {make([]byte, 32)}} {
		l := newLab(t)
		m := join(t, gossip.Config{Hooks: l.Gossip(), Keys: keys})
		told := 0
		for key, value := range l.metrics() {
			if strings.HasPrefix(key, "cluster.key") {
				told++
				if key != "cluster.key{key="+m.Health().Key+"}" || value != "1 1" {
					t.Errorf("%s is %q, and the key %s", key, value, m.Health().Key)
				}
			}
		}
		if told != len(keys) {
			t.Errorf("%d keys, and %d are told", len(keys), told)
		}
	}
}
