package console_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestQuotas checks that the JSON and the page show what this member knows of its quotas.
func TestQuotas(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testQuotas)
}

func testQuotas(t testing.TB) {
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/snapshot"
	l, err := quota.New(evil, quota.Config{Cluster: m, Limit: quota.Limit{Count: 2, Per: time.Hour, Burst: 2}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for range 3 {
		l.Allow()
	}
	all := read[snapshot](t, at).Quotas
	if len(all) != 1 {
		t.Fatalf("%+v", all)
	}
	q := all[0]
	if q.Name != evil || q.Limit != 2./3600 || q.Used != 2 || q.Denied != 1 || q.DecidedBy != "itself" || q.Needed <= q.Limit {
		t.Errorf("%+v", q)
	}
	got := inWords(t, `({some: say.quota(input.some, 0).join(", "), none: say.quota(input.none, 1e9).join(", ")})`, map[string]any{
		"some": map[string]any{"name": "api", "limit": .5, "level": .1, "needed": 2, "others": 0, "wanted": .25, "waiting": 1, "used": 1200, "refused": 3, "waited": 40, "denied": 0, "decided_by": "stewards", "paused": 0},
		"none": map[string]any{"name": "new", "limit": 0, "level": 1e9, "needed": 0, "others": 0, "wanted": 0, "waiting": 0, "used": 0, "refused": 1, "waited": 0, "denied": 0, "decided_by": "itself", "paused": 6e9},
	})
	if want := "api, 30/min, 2.0/s, 0/s, 6.0/min, 15/min, 1, 1,200, 3, 40, 0, the cluster"; got["some"] != want {
		t.Errorf("the page says %s, want %s", got["some"], want)
	}
	if want := "new, not known yet, 0/s, 0/s, paused for 5.0 s, 0/s, 0, 0, 1, 0, 0, this member"; got["none"] != want {
		t.Errorf("the page says %s, want %s", got["none"], want)
	}
}

// TestHeadlineNamesQuotas follows a quota that no group uses through each way of restricting calls.
func TestHeadlineNamesQuotas(t *testing.T) {
	snapshots := map[string]json.RawMessage{}
	virtualtime.Test(t, func(t *testing.T) {
		m, err := gossip.Join(network.With(t.Context(), nettest.NewVirtual(1).Open), gossip.Config{
			Cluster: "shop", Bind: "10.0.0.1:7960", AllowPlaintext: true, JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Minute) // The goroutines of memberlist end by their timeouts.
		defer m.Close()
		l, err := quota.New(evil, quota.Config{Cluster: m, Limit: quota.Limit{Count: 1, Per: 10 * time.Second, Burst: 1}})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		lookAfter := func(d time.Duration, name string) { // Each viewer is the first of its console.
			time.Sleep(d)
			w := httptest.NewRecorder()
			console.Handler(m, quiet).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/snapshot", nil))
			snapshots[name] = w.Body.Bytes()
		}
		shadow, err := quota.New("shadow", quota.Config{Cluster: m, Limit: quota.Limit{Count: 1, Per: time.Hour}, Shadow: true})
		if err != nil {
			t.Fatal(err)
		}
		defer shadow.Close()
		shadow.Allow()
		shadow.Allow() // It counts as rejected, but it is not.
		l.Allow()
		lookAfter(time.Second, "admitted")
		l.Allow()
		lookAfter(20*time.Second, "rejected")
		lookAfter(15*time.Second, "after the rejection")
		l.Allow()
		l.Reserve()
		lookAfter(5*time.Second, "waiting")
		lookAfter(14*time.Second+500*time.Millisecond, "after the wait")
		l.Reserve()
		lookAfter(time.Second, "waited briefly")
		l.Heard(quota.Status{Refused: true, RetryAfter: time.Minute})
		lookAfter(time.Second, "paused")
		lookAfter(2*time.Minute, "after the pause")
	})
	got := inWords(t, `Object.fromEntries(Object.entries(input).map(([name, s]) => [name, status.headline(status.services(s), s.quotas, 0).join(": ")]))`, snapshots)
	const normal, affected = "none: ○ No service is in use", "warn: ▲ Some callers are affected: "
	for name, want := range map[string]string{
		"admitted":            normal,
		"rejected":            affected + "the quota " + evil + " rejected calls in the last half minute",
		"after the rejection": normal,
		"waiting":             affected + "calls wait for the quota " + evil,
		"after the wait":      normal,
		"waited briefly":      affected + "calls wait for the quota " + evil,
		"paused":              affected + "the API provider has paused the quota " + evil,
		"after the pause":     normal,
	} {
		if got[name] != want {
			t.Errorf("%s: the headline is %q, want %q", name, got[name], want)
		}
	}
}

// TestHeadlineNamesQuotasBesideServices checks the headline of a member that also calls a service.
func TestHeadlineNamesQuotasBesideServices(t *testing.T) {
	t.Parallel()
	got := inWords(t, `((line) => ({
		succeeding: line("succeeding", 0, [{ name: "a", recently_denied: true }, { name: "b", recently_denied: true, recently_waited: true }, { name: "c" }], 0),
		failing: line("failing", 9, [{ name: "a", paused: 5e9, recently_denied: true }], 0),
		stale: line("succeeding", 0, [{ name: "a", paused: 5e9 }], 6e9),
	}))((impact, failed, quotas, extra) => status.headline([{ name: "api", tone: "good", status: { impact, calls: { failed } } }], quotas, extra).join(": "))`, nil)
	for name, want := range map[string]string{
		"succeeding": "warn: ▲ Some callers are affected: the quotas a, b rejected calls in the last half minute",
		"failing":    "bad: ✕ Callers are affected: calls to api fail; the API provider has paused the quota a",
		"stale":      "good: ● Calls succeed, and nothing is restricted",
	} {
		if got[name] != want {
			t.Errorf("%s: the headline is %q, want %q", name, got[name], want)
		}
	}
}
