package benchmarks

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/failsafe-go/failsafe-go/failsafehttp"
	"github.com/hashicorp/go-retryablehttp"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// transports are the HTTP clients. "base" is the bare RoundTripper and is the baseline.
var transports = []struct {
	name string
	over func(testing.TB, http.RoundTripper, string) http.RoundTripper
}{
	{"base", func(_ testing.TB, base http.RoundTripper, _ string) http.RoundTripper { return base }},
	{"murmuration", func(tb testing.TB, base http.RoundTripper, url string) http.RoundTripper {
		g, err := failover.New("svc", failover.Config{
			Cluster:   cluster(tb),
			Endpoints: []failover.Endpoint{{Name: "primary", URL: url}},
		})
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = g.Close() })
		return failoverhttp.NewTransport(g, base)
	}},
	{"murmuration-per-host", func(tb testing.TB, base http.RoundTripper, _ string) http.RoundTripper {
		p, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base, Default: failover.Config{Cluster: cluster(tb)}})
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = p.Close() })
		return p
	}},
	{"failsafe", func(_ testing.TB, base http.RoundTripper, _ string) http.RoundTripper {
		failed := func(r *http.Response, err error) bool { return err != nil || r.StatusCode >= 500 }
		return failsafehttp.NewRoundTripper(base, guarded(failsafehttp.NewRetryPolicyBuilder(), failed)...)
	}},
	{"retryablehttp", func(_ testing.TB, base http.RoundTripper, _ string) http.RoundTripper { // retries only
		c := retryablehttp.NewClient()
		c.Logger, c.HTTPClient = nil, &http.Client{Transport: base}
		return &retryablehttp.RoundTripper{Client: c}
	}},
}

// stubbed returns requests to a stub transport that responds immediately.
func stubbed() (subjects []subject) {
	for _, t := range transports {
		subjects = append(subjects, subject{t.name, func(tb testing.TB) func() {
			return sending(tb, t.over(tb, stub{}, "https://primary.example"), "https://svc/path")
		}})
	}
	return subjects
}

// served returns requests to a server on loopback. All subjects share the server and the base
// transport, because one connection can be several percent faster than another.
func served(tb testing.TB) (subjects []subject) {
	base, url := loopbackHTTP(tb)
	for _, t := range transports {
		subjects = append(subjects, subject{t.name, func(tb testing.TB) func() { return sending(tb, t.over(tb, base, url), url) }})
	}
	return subjects
}

// loopbackHTTP starts a server, and returns a bare transport and the server's URL.
func loopbackHTTP(tb testing.TB) (*http.Transport, string) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
	tb.Cleanup(srv.Close)
	base := &http.Transport{MaxIdleConnsPerHost: 100}
	tb.Cleanup(base.CloseIdleConnections)
	return base, srv.URL
}

// sending returns a function that sends a cancelable request, as most are, and reads the response.
func sending(tb testing.TB, rt http.RoundTripper, url string) func() {
	ctx, cancel := context.WithCancel(context.Background())
	tb.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		tb.Fatal(err)
	}
	return func() {
		resp, err := rt.RoundTrip(req)
		if err != nil {
			tb.Error(err)
			return
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
	}
}

// stub is a transport that responds immediately.
type stub struct{}

func (stub) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, ContentLength: -1, Body: empty{}}, nil
}

// empty is a response body without content that is not http.NoBody.
type empty struct{}

func (empty) Read([]byte) (int, error)         { return 0, io.EOF }
func (empty) WriteTo(io.Writer) (int64, error) { return 0, nil }
func (empty) Close() error                     { return nil }

// BenchmarkHTTPStub measures a request over a no-op transport. Compare the results with "base".
func BenchmarkHTTPStub(b *testing.B) { benchmark(b, stubbed()) }

// BenchmarkHTTPLoopback measures a request to a server in the same process.
func BenchmarkHTTPLoopback(b *testing.B) { benchmark(b, served(b)) }
