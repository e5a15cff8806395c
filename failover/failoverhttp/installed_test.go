package failoverhttp_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// singlePass is a wrapper that admits one request, and drops its context.
type singlePass struct {
	next http.RoundTripper
	used bool
}

func (s *singlePass) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.used {
		return nil, errors.New("the request has passed the wrapper twice")
	}
	s.used = true
	return s.next.RoundTrip(r.WithContext(context.Background()))
}

// TestWrapperInDefaultTransportIsPassedOnce installs a wrapper around a transport with a nil base.
func TestWrapperInDefaultTransportIsPassedOnce(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: server.URL}}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	defer func(old http.RoundTripper) { http.DefaultTransport = old }(http.DefaultTransport)
	opaque := func(next http.RoundTripper) http.RoundTripper { return struct{ http.RoundTripper }{next} }
	for name, ours := range map[string]http.RoundTripper{
		"NewTransport":   failoverhttp.NewTransport(g, nil),
		"Only":           failoverhttp.NewTransport(g, nil).Only("other.test"),
		"Wrap":           failoverhttp.NewTransport(g, failoverhttp.Wrap(nil, opaque)),
		"StandardClient": failoverhttp.StandardClient().Transport,
	} {
		http.DefaultTransport = &singlePass{next: ours}
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		_ = response.Body.Close()
	}
}
