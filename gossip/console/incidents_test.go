package console_test

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// open opens the breaker of an endpoint, and returns once the member has seen that.
func open(t testing.TB, m *gossip.Cluster, service, endpoint string) {
	t.Helper()
	b := breaker.New(endpoint, breaker.Config{Service: service, Cluster: m, ConsecutiveFailures: 1})
	clustertest.Poll(t, "a tick that sees the open breaker", func() bool {
		_ = b.Do(t.Context(), func(context.Context) error { return errors.New("down") })
		h := diagnostics.Of(m).History(service, time.Time{}).Series
		return len(h) == 1 && len(h[0].Points) > 0 && h[0].Points[len(h[0].Points)-1].AdmitRatio == 0
	})
}

// TestIncidents checks that the list omits the time series, and that a single incident includes it.
func TestIncidents(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testIncidents)
}

func testIncidents(t testing.TB) {
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/"
	if s := read[snapshot](t, at+"snapshot"); s.Incidents != 0 || s.LastIncident != "" {
		t.Errorf("before: %d, %q", s.Incidents, s.LastIncident)
	}
	open(t, m, "payments", evil)
	open(t, m, "search", "a")
	if err := m.Close(); err != nil { // ends the incident without waiting for ten healthy seconds
		t.Fatal(err)
	}

	if _, body := get(t, at+"incidents"); strings.Contains(body, evil) || !strings.Contains(body, `\u003cimg`) {
		t.Errorf("a name is not escaped: %s", body)
	}
	all := read[[]gossip.Incident](t, at+"incidents")
	if len(all) != 2 || all[0].Service == all[1].Service || !all[0].Cut || all[0].Calls.Failed == 0 {
		t.Fatalf("incidents %+v", all)
	}
	if all[0].Service != "search" || !all[0].Began.After(all[1].Began) {
		t.Errorf("the incident that began at %v precedes the one that began at %v", all[0].Began, all[1].Began)
	}
	if all[0].Course != nil || all[1].Course != nil {
		t.Error("the list has courses")
	}
	for _, r := range read[[]gossip.Incident](t, at+"incidents?courses=true") {
		if len(r.Course) == 0 {
			t.Errorf("no course of %s", r.ID)
		}
	}
	if one := read[[]gossip.Incident](t, at+"incidents?id="+url.QueryEscape(all[1].ID)); len(one) != 1 || one[0].ID != all[1].ID || len(one[0].Course) == 0 {
		t.Errorf("%s is %+v", all[1].ID, one)
	}
	if none := read[[]gossip.Incident](t, at+"incidents?id=nobody/1"); none == nil || len(none) != 0 {
		t.Errorf("an unknown incident is %v", none)
	}
	clustertest.Poll(t, "the incidents in a snapshot", func() bool { // which may be a second old
		s := read[snapshot](t, at+"snapshot")
		return s.Incidents == 2 && s.LastIncident == m.Incidents()[0].ID
	})
}
