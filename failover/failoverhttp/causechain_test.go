package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// TestCauseChainHeaderIsRemoved checks that an endpoint's cause chain appears in Response.Status,
// that the header never reaches the caller, and that only internal endpoints are trusted.
func TestCauseChainHeaderIsRemoved(t *testing.T) {
	for _, tc := range []struct {
		name     string
		internal bool
		status   int
		says     string
		want     string // the status line
		whose    []string
	}{
		{"internal", true, 503, "payments ledger", "503 Service Unavailable; its call to payments failed, and that of payments to ledger failed", []string{"payments", "ledger"}},
		{"internal, throttled", true, 429, "payments", "429 Too Many Requests; its call to payments failed", []string{"payments"}},
		{"internal, its own fault", true, 500, "*", "500 Internal Server Error", nil},
		{"internal, malformed", true, 500, "pay\tments", "500 Internal Server Error", nil},
		{"internal, a success", true, 200, "payments", "200 OK", nil},
		{"a stranger", false, 503, "payments", "503 Service Unavailable", nil},
	} {
		base := stub(func(*http.Request) (*http.Response, error) {
			resp := respond(tc.status, retryhttp.Because, tc.says)
			resp.Status = tc.want[:4] + http.StatusText(tc.status)
			return resp, nil
		})
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: tc.internal}}}
		var last error
		c.Retry.Hooks.CallEnd = func(_ context.Context, c retry.CallInfo) { last = c.Err }
		s := newSetup(t, c, base)
		resp, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", ""))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.Status != tc.want || resp.Header[retryhttp.Because] != nil {
			t.Errorf("%s: the caller gets %q with %v, want %q", tc.name, resp.Status, resp.Header, tc.want)
		}
		var e *retry.Error
		if errors.As(last, &e) && !slices.Equal(e.Because(), tc.whose) || last == nil && tc.whose != nil {
			t.Errorf("%s: the hook gets %v", tc.name, last)
		}

		// A gateway that forwards responses does not publish it either.
		out := httptest.NewRecorder()
		proxy := httputil.ReverseProxy{Transport: s.transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: "svc"}) }}
		proxy.ServeHTTP(out, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
		if out.Code != tc.status || out.Result().Header[retryhttp.Because] != nil {
			t.Errorf("%s: strangers see %d, %v", tc.name, out.Code, out.Result().Header)
		}
	}
}

// TestCauseChainOfGRPCIsRemoved checks the same for gRPC responses, which have the cause chain in
// the header or the trailer.
func TestCauseChainOfGRPCIsRemoved(t *testing.T) {
	for name, body := range map[string]string{"in the header": "-", "in the trailer": "", "after a message": "reply"} {
		t.Run(name, func(t *testing.T) {
			srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/grpc+proto")
				prefix := ""
				if body != "-" {
					_ = http.NewResponseController(w).Flush()
					_, _ = io.WriteString(w, body)
					prefix = http.TrailerPrefix
				}
				w.Header().Set(prefix+"Grpc-Status", "14")
				w.Header().Set(prefix+retryhttp.Because, "payments")
			}))
			srv.EnableHTTP2 = true
			srv.StartTLS()
			defer srv.Close()
			c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: srv.URL, Internal: true}}}
			var last error
			c.Retry.Hooks.CallEnd = func(_ context.Context, c retry.CallInfo) { last = c.Err }
			s := newSetup(t, c, srv.Client().Transport)
			resp, err := s.client.Post("http://svc/", "application/grpc+proto", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			read(t, resp, nil)
			if resp.Header[retryhttp.Because] != nil || resp.Trailer[retryhttp.Because] != nil || resp.Status != "200 OK" {
				t.Errorf("the caller gets %q, %v, trailer %v", resp.Status, resp.Header, resp.Trailer)
			}
			var e *retry.Error
			if body != "reply" && (!errors.As(last, &e) || !slices.Equal(e.Because(), []string{"payments"})) {
				t.Errorf("the hook gets %v", last)
			}
		})
	}
}
