package console_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/monitor/labels"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// signingConsole returns a member that calls payments at two URLs, and its console's URL.
func signingConsole(t *testing.T) (*gossip.Cluster, string) {
	t.Helper()
	key, pub := operatorKey(1)
	c, s := one(t, console.Options{Authorize: console.Bearer(map[string]string{"ada": "s3cret"}), Signer: key}, pub)
	g, err := failover.New("payments", failover.Config{Cluster: c, Endpoints: []failover.Endpoint{{URL: "http://eu:80"}, {URL: "http://us:80"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return c, s.URL
}

// TestPageResolvesSpellings places overrides as the page does, with names from other views.
func TestPageResolvesSpellings(t *testing.T) {
	c, url := signingConsole(t)
	upstream.Resolve(c, "stock").Endpoint("10.0.0.1:80")
	upstream.Resolve(c, "stock").Endpoint("10.0.0.2:80")
	labels.Register(clock.Now(), "stock", map[string]string{"10.0.0.1:80": "near", "10.0.0.2:80": "far"})
	for _, tt := range []struct{ service, endpoint, want string }{
		{"payments", "http://eu:80", "http://eu:80"},
		{"payments", "eu:80", "http://eu:80"},
		{"payments / http://us:80", "", "http://us:80"},
		{"stock", "far", "10.0.0.2:80"},
	} {
		status, answer := post(t, url, asked{"kind": "force-open", "service": tt.service, "endpoint": tt.endpoint, "reason": "x", "seconds": 600, "over": ""}, bearer, letMeIn)
		placed, _ := answer["override"].(map[string]any)
		if status != http.StatusCreated || placed["endpoint"] != tt.want || (answer["note"] == "") != (tt.endpoint == tt.want) {
			t.Errorf("%+v: %d, %v", tt, status, answer)
		}
	}
}

func TestPageConfirmsUnknownName(t *testing.T) {
	c, url := signingConsole(t)
	w := asked{"kind": "force-open", "service": "payments", "endpoint": "asia", "reason": "x", "seconds": 600, "over": ""}
	status, answer := post(t, url, w, bearer, letMeIn)
	text, _ := answer["error"].(string)
	over, _ := answer["over"].([]any)
	if status != http.StatusConflict || !strings.Contains(text, "it knows http://eu:80, http://us:80") || len(over) != 1 || len(c.Overrides()) != 0 {
		t.Fatalf("%d, %v", status, answer)
	}
	w["over"] = over[0]
	status, answer = post(t, url, w, bearer, letMeIn)
	if note, _ := answer["note"].(string); status != http.StatusCreated || !strings.Contains(note, "check the name") {
		t.Errorf("confirmed: %d, %v", status, answer)
	}
}

// TestOverrideForAnUnknownName checks the note about a signed override whose endpoint has another name.
func TestOverrideForAnUnknownName(t *testing.T) {
	_, url := signingConsole(t)
	key, _ := operatorKey(1)
	now := time.Now()
	signed, err := gossip.SignOverride(key, "shop", gossip.Override{
		Kind: gossip.ForceOpen, Service: "payments", Endpoint: "eu:80", Author: "ada", Reason: "x", Issued: now, Expires: now.Add(time.Minute),
	})
	if err != nil {
		t.Fatal(err)
	}
	_, answer := post(t, url, asked{"signed": signed}, bearer, letMeIn)
	if note, _ := answer["note"].(string); !strings.Contains(note, "has no effect") || !strings.Contains(note, "http://eu:80") {
		t.Errorf("%v", answer)
	}
}

// TestServiceOfAnotherMember checks that any member's console accepts a service that only another
// member calls.
func TestServiceOfAnotherMember(t *testing.T) {
	nettest.InBubble(t, func(t testing.TB) {
		members := live.Join(t, 2, gossip.Config{Cluster: "shop"})
		upstream.Resolve(members[1], "search").Endpoint("a")
		needsConfirmation := func(service string) bool {
			rec := httptest.NewRecorder()
			console.Handler(members[0], quiet).ServeHTTP(rec, httptest.NewRequest(http.MethodGet, "/api/v1/overrides?kind=freeze&service="+service, nil))
			return strings.Contains(rec.Body.String(), `"question"`)
		}
		clustertest.Poll(t, "the other member's announcement", func() bool { return !needsConfirmation("search") })
		if !needsConfirmation("saerch") {
			t.Error("a service that no member calls is accepted")
		}
	})
}
