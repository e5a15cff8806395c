package failoverhttp_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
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

// The server has had time to work on such a call.
func TestALateGRPCStatusCausesNoRetry(t *testing.T) {
	for _, status := range []string{"14", "8", "2"} {
		inBubble(t, status, func(t *testing.T) {
			var requests atomic.Int64
			base := pipeServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.Header().Set("Content-Type", "application/grpc")
				_ = http.NewResponseController(w).Flush()
				time.Sleep(100 * time.Millisecond)
				w.Header().Set(http.TrailerPrefix+"Grpc-Status", status)
			})
			s := newSetup(t, failover.Config{}, base, "http://a")
			s.transport.ResendStatus = func(int) bool { return true }
			for range 5 {
				resp, err := s.client.Post("http://svc/", "application/grpc", http.NoBody)
				if read(t, resp, err); resp.Trailer.Get("Grpc-Status") != status {
					t.Errorf("the trailer is %v", resp.Trailer)
				}
			}
			if n := requests.Load(); n != 5 {
				t.Errorf("5 calls have sent %d requests", n)
			}
		})
	}
}

// A longer wait for the status would also delay the calls that wait for this one as their probe.
func TestAnIdleGRPCStreamBeginsPromptlyAfterAFailedTrailer(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		base := pipeServer(t, func(n int, w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/grpc-web+proto")
			if n == 1 {
				_, _ = io.WriteString(w, web(0x80, "grpc-status: 14\r\n"))
				return
			}
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		})
		s := newSetup(t, failover.Config{}, base, "http://a")
		read2(s.client.Post("http://svc/", "application/grpc-web+proto", http.NoBody))(t)
		start := time.Now()
		resp, err := s.client.Post("http://svc/", "application/grpc-web+proto", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if took := time.Since(start); took != 20*time.Millisecond {
			t.Errorf("the stream has begun after %v, want 20ms", took)
		}
	})
}

// A proxy may edit the trailer, and drain the body afterwards.
func TestAFurtherReadKeepsTheCallersEditsOfAGRPCTrailer(t *testing.T) {
	for name, body := range map[string]string{"only a trailer": "", "after a message": web(0, "reply")} {
		inBubble(t, name, func(t *testing.T) {
			base := pipeServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/grpc")
				w.Header().Set("Trailer", "Grpc-Status")
				_, _ = io.WriteString(w, body)
				w.Header().Set("Grpc-Status", "0")
			})
			s := newSetup(t, failover.Config{}, base, "http://a")
			resp, err := s.client.Post("http://svc/", "application/grpc", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(resp.Body); err != nil {
				t.Fatal(err)
			}
			resp.Trailer.Set("Grpc-Status", "5")
			read(t, resp, nil)
			if status := resp.Trailer.Get("Grpc-Status"); status != "5" {
				t.Errorf("the status is %s, want 5", status)
			}
		})
	}
}
