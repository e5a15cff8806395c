package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
)

func forceOpen(t *testing.T, page, keyFile string, flags ...string) (status int, out, errs string) {
	t.Helper()
	return ctl(t, append([]string{"place", "-console", page, "-key", keyFile, "-cluster", "shop", "-kind", "force-open", "-author", "ada", "-reason", "x"}, flags...)...)
}

// TestPlaceAcceptsAlertSpelling copies the endpoint from an alert. The signed override must have
// the members' exact name, which is what members of all releases compare.
func TestPlaceAcceptsAlertSpelling(t *testing.T) {
	file, c, page := operator(t)
	search := calls(t, c, "search", failover.Endpoint{URL: "http://127.0.0.1:8080"})
	status, out, errs := forceOpen(t, page, file, "-service", "search", "-endpoint", "127.0.0.1:8080")
	if status != 0 || !strings.Contains(out, "in force: force-open of search/http://127.0.0.1:8080 until") || strings.Count(errs, "note:") != 1 {
		t.Fatalf("%d, %s%s", status, out, errs)
	}
	if all := c.Overrides(); len(all) != 1 || all[0].Endpoint != "http://127.0.0.1:8080" {
		t.Fatalf("%+v", all)
	}
	clustertest.Poll(t, "a rejected call", func() bool {
		return errors.Is(search.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }), breaker.ErrOpen)
	})
}

func TestPlaceOneOverridePerMatch(t *testing.T) {
	file, c, page := operator(t)
	calls(t, c, "search", failover.Endpoint{URL: "http://a/v1"}, failover.Endpoint{URL: "http://a/v2"}, failover.Endpoint{URL: "http://b"})
	status, out, errs := forceOpen(t, page, file, "-service", "search", "-endpoint", "a")
	if status != 0 || strings.Count(out, "in force:") != 2 || len(c.Overrides()) != 2 {
		t.Errorf("%d, %s%s", status, out, errs)
	}
}

func TestPlaceFailsForUnknownName(t *testing.T) {
	file, c, page := operator(t)
	for want, flags := range map[string][]string{
		`no endpoint "asia" of payments; it knows eu, us`: {"-service", "payments", "-endpoint", "asia"},
		`no service "paymnets"; it calls payments`:        {"-service", "paymnets"},
	} {
		before := len(c.Overrides())
		status, out, errs := forceOpen(t, page, file, flags...)
		if status != 1 || out != "" || !strings.Contains(errs, want) || !strings.Contains(errs, "-force") || len(c.Overrides()) != before {
			t.Errorf("%v: %d, %s%s", flags, status, out, errs)
		}
		status, out, errs = forceOpen(t, page, file, append(flags, "-force")...)
		if status != 0 || !strings.Contains(errs, "check the name") || len(c.Overrides()) != before+1 {
			t.Errorf("%v -force: %d, %s%s", flags, status, out, errs)
		}
	}
}

// TestResolveWithEarlierConsole uses a console that does not resolve names.
func TestResolveWithEarlierConsole(t *testing.T) {
	answers := map[string]any{
		"/api/v1/overrides": map[string]string{"cluster": "shop"},
		"/api/v1/endpoints": []gossip.Endpoint{{Service: "search", Name: "http://a:80"}},
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answers[r.URL.Path] == nil {
			http.NotFound(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(answers[r.URL.Path])
	}))
	defer s.Close()
	resolve := func(endpoint string) (name, note, unknown string) {
		r, err := (&remote{at: s.URL}).resolve(t.Context(), "shop", &gossip.Override{Kind: gossip.ForceOpen, Service: "search", Endpoint: endpoint})
		if err != nil {
			t.Fatal(err)
		}
		return r.Scopes[0].Endpoint, r.Note, r.Unknown
	}
	if name, _, unknown := resolve("a:80"); name != "http://a:80" || unknown != "" {
		t.Errorf("a:80 is %q; %s", name, unknown)
	}
	if _, _, unknown := resolve("b:80"); unknown == "" {
		t.Error("b:80 is known")
	}
	delete(answers, "/api/v1/endpoints")
	if name, note, unknown := resolve("b:80"); name != "b:80" || unknown != "" || !strings.Contains(note, "could not be checked") {
		t.Errorf("without a list of endpoints: %q, %q, %q", name, note, unknown)
	}
}
