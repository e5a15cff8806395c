package failoverhttp_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
)

// TestGRPCStatus checks that gRPC responses are classified by their grpc-status, in the header or
// the trailer, and reach the caller unchanged.
func TestGRPCStatus(t *testing.T) {
	for name, tc := range map[string]struct {
		header, body, trailer string
		want                  []breaker.Outcome
	}{
		"OK":                    {"", "reply", "0", []breaker.Outcome{success}},
		"in the header":         {"14", "", "", []breaker.Outcome{failure}},
		"in the trailer":        {"", "", "14", []breaker.Outcome{failure}},
		"after a message":       {"", "reply", "13", []breaker.Outcome{success, failure}},
		"no fault of the pod":   {"", "", "5", []breaker.Outcome{neutral}},
		"no fault, and a reply": {"", "reply", "5", []breaker.Outcome{success}},
	} {
		t.Run(name, func(t *testing.T) {
			srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/grpc+proto")
				if tc.header != "" {
					w.Header().Set("Grpc-Status", tc.header)
					return
				}
				_ = http.NewResponseController(w).Flush()
				_, _ = io.WriteString(w, tc.body)
				w.Header().Set(http.TrailerPrefix+"Grpc-Status", tc.trailer)
			}))
			srv.EnableHTTP2 = true
			srv.StartTLS()
			defer srv.Close()
			s := newSetup(t, failover.Config{}, srv.Client().Transport, srv.URL)
			resp, err := s.client.Post("http://svc/", "application/grpc+proto", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			if code, body := read(t, resp, nil); code != http.StatusOK || body != tc.body || resp.Trailer.Get("Grpc-Status") != tc.trailer {
				t.Errorf("got %d, %q, trailer %v", code, body, resp.Trailer)
			}
			s.Want(t, tc.want...)
		})
	}
}

// The transport goes on reading an idle response in the background. A caller such as
// httputil.ReverseProxy looks at the trailer before it reads the body, so that must not change.
func TestALateGRPCTrailerAppearsOnlyWhenTheCallerReadsIt(t *testing.T) {
	for name, declared := range map[string]bool{"declared": true, "undeclared": false} {
		inBubble(t, name, func(t *testing.T) {
			base := pipeServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/grpc+proto")
				if declared {
					w.Header().Set("Trailer", "Grpc-Status")
				}
				_ = http.NewResponseController(w).Flush()
				time.Sleep(time.Second)
				w.Header().Set(http.TrailerPrefix+"Grpc-Status", "14")
			})
			s := newSetup(t, failover.Config{}, base, "http://a")
			resp, err := s.client.Post("http://svc/", "application/grpc+proto", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			if status := resp.Trailer.Get("Grpc-Status"); status != "" {
				t.Errorf("the status %s was written to the caller's response in the background", status)
			}
			if read(t, resp, nil); resp.Trailer.Get("Grpc-Status") != "14" {
				t.Errorf("the trailer is %v", resp.Trailer)
			}
			s.Want(t, success, failure)
		})
	}
}
