package failoverhttp_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// TestRouteByRequest checks that a broken path does not affect the others, and that all paths share
// a connection.
func TestRouteByRequest(t *testing.T) {
	addresses := map[string]bool{}
	s := server(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		addresses[r.RemoteAddr] = true // requests are sequential
		if strings.HasPrefix(r.URL.Path, "/reports/") {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{URL: s.URL}}, Await: -1})
	if err != nil {
		t.Fatal(err)
	}
	base := &http.Transport{}
	defer base.CloseIdleConnections()
	tr := failoverhttp.NewTransport(g, base)
	tr.Route = func(r *http.Request) string { return strings.Split(r.URL.Path, "/")[1] }
	client := &http.Client{Transport: tr}
	get := func(path string) (int, error) {
		req, err := http.NewRequestWithContext(context.Background(), http.MethodGet, "http://payments"+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := client.Do(req)
		if err != nil {
			return 0, err
		}
		return resp.StatusCode, resp.Body.Close()
	}
	for range 20 {
		_, _ = get("/reports/7")
	}
	var open *breaker.OpenError
	if _, err := get("/reports/8"); !errors.As(err, &open) || open.Service != "payments/reports" {
		t.Errorf("a path that always fails: %v", err)
	}
	if code, err := get("/stock/7"); code != http.StatusOK || err != nil {
		t.Errorf("another path: %d, %v", code, err)
	}
	if len(addresses) != 1 {
		t.Errorf("%d connections, want one for all routes", len(addresses))
	}
}
