package failoverhttp_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/model/criticality/userhash"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// tier starts a server on loopback. inside means that only the shop's own services can reach it.
func tier(t *testing.T, inside bool, h http.HandlerFunc) (url string) {
	s := httptest.NewUnstartedServer(retryhttp.Handler(h))
	if inside {
		s.Config.BaseContext = func(net.Listener) context.Context {
			return priority.Trust(context.Background(), priority.CriticalPlus)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	return s.URL
}

// calling returns a function that calls a tier and reports whether that succeeded.
func calling(t *testing.T, url string, cluster failover.Cluster) func(context.Context) bool {
	g, err := failover.New("below", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "a", URL: url, Internal: true}}, Cluster: cluster, Retry: retry.Policy{MaxAttempts: 1},
		Queue: failover.QueueConfig{MaxWait: -1},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	client := &http.Client{Transport: failoverhttp.NewTransport(g, nil)}
	return func(ctx context.Context) bool {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://below/", nil)
		if err != nil {
			t.Error(err)
			return false
		}
		resp, err := client.Do(req)
		if err != nil {
			return false
		}
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}
}

// shop has three tiers: a public frontend, which calls payments, which calls a bank. A request to
// the frontend for /10/checkout makes ten calls, and returns how many succeeded.
type shop struct {
	front string
	bank  *upstream.Endpoint // as payments sees it
	class priority.Class
	turn  criticality.UserHash // these are those of the last call to the bank
}

func newShop(t *testing.T) *shop {
	s, service := new(shop), upstream.NewService("below")
	s.bank = service.Endpoint("a")
	bank := calling(t, tier(t, true, func(_ http.ResponseWriter, r *http.Request) {
		s.class, s.turn = priority.Of(r.Context()), attempts.Of(r.Context()).UserHash()
	}), clustertest.Of(service))
	payments := calling(t, tier(t, true, func(w http.ResponseWriter, r *http.Request) {
		if !bank(r.Context()) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}), nil)
	s.front = tier(t, false, func(w http.ResponseWriter, r *http.Request) {
		n, what, ctx := 0, "", r.Context()
		_, _ = fmt.Sscanf(r.URL.Path, "/%d/%s", &n, &what)
		if user := r.Header.Get("User"); user != "" {
			ctx = priority.ForUser(ctx, user)
		}
		switch what {
		case "checkout":
			ctx = priority.With(ctx, priority.CriticalPlus)
		case "suggestions":
			ctx = priority.With(ctx, priority.Sheddable)
		}
		ok := 0
		for range n {
			if payments(ctx) {
				ok++
			}
		}
		_, _ = fmt.Fprint(w, ok)
	})
	return s
}

// get requests a page as an external client, which may claim a criticality.
func (s *shop) get(t *testing.T, path, user, claims string) (succeeded int) {
	t.Helper()
	req := request(t, http.MethodGet, s.front+path, "")
	req.Header.Set("User", user)
	if claims != "" {
		req.Header.Set(retryhttp.Priority, claims)
	}
	resp, err := http.DefaultClient.Do(req)
	_, body := read(t, resp, err)
	_, _ = fmt.Sscan(body, &succeeded)
	return succeeded
}

// TestClassThroughTiers checks that the criticality reaches the last of three tiers, and that an
// external client cannot raise it.
func TestClassThroughTiers(t *testing.T) {
	s := newShop(t)
	for _, tc := range []struct {
		path, claims string
		want         priority.Class
	}{
		{"/1/checkout", "", priority.CriticalPlus},
		{"/1/page", "", priority.Critical},
		{"/1/suggestions", "", priority.Sheddable},
		{"/1/page", "critical-plus", priority.Critical},
		{"/1/suggestions", "critical-plus; turn=1", priority.Sheddable},
		{"/1/checkout", "critical-plus", priority.CriticalPlus}, // the frontend's own choice
		{"/1/checkout", "sheddable", priority.Sheddable},        // any client may lower its criticality
	} {
		if n := s.get(t, tc.path, "", tc.claims); n != 1 || s.class != tc.want {
			t.Errorf("%s, claiming %q: %d calls succeeded, and arrived as %v, want %v", tc.path, tc.claims, n, s.class, tc.want)
		}
	}
}

// TestPagesAreServedWhole throttles the last of three tiers to 50 %. Either all ten calls of a page
// are admitted, or none.
func TestPagesAreServedWhole(t *testing.T) {
	s := newShop(t)
	s.bank.Publish(model.Advice{AdmitRatio: model.AdmitAll / 2, Mode: inspect.RetryNone, Source: inspect.SourceCluster, FreshVerdicts: 3})
	now, whole, refused := time.Now(), 0, 0
	for i := 0; whole < 3 || refused < 3; i++ {
		user := fmt.Sprint("user ", i)
		turn := userhash.Of(user, now)
		goes, want := turn < criticality.UserHash(model.AdmitAll/4), 0
		if !goes && turn < criticality.UserHash(model.AdmitAll/4*3) {
			continue // it depends on the others
		}
		if goes {
			whole++
			want = 10
		} else {
			refused++
		}
		if whole > 3 || refused > 3 {
			continue
		}
		got := s.get(t, "/10/page", user, "turn=1")
		if now.Truncate(time.Hour) != time.Now().Truncate(time.Hour) {
			t.Skip("the users have got other turns meanwhile")
		}
		if got != want || goes && s.turn != turn {
			t.Errorf("%s: %d of 10 calls succeeded, with turn %d, want %d and %d", strings.TrimSpace(user), got, s.turn, want, turn)
		}
	}
}
