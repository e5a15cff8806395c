package failoverhttp_test

import (
	"net/http"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestWrap checks that a base loses no features through Wrap: pods are verified by the name in
// their certificate, and an unresponsive connection is abandoned. Each attempt passes through each
// wrapper once.
func TestWrap(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		url, silent, plain := muted(t)
		passed := 0
		mark := func(next http.RoundTripper) http.RoundTripper {
			return stub(func(r *http.Request) (*http.Response, error) {
				passed++
				r.Header.Add("Mark", "1")
				if n := len(r.Header["Mark"]); n > 2 {
					t.Errorf("an attempt has %d marks", n)
				}
				return next.RoundTrip(r)
			})
		}
		s := newSetup(t, failover.Config{
			Endpoints: []failover.Endpoint{{URL: url, Host: "www.example.com"}},
			Retry:     retry.Policy{AttemptTimeout: 200 * ms},
		}, failoverhttp.Wrap(failoverhttp.Wrap(plain, mark), mark))
		t.Cleanup(s.transport.CloseIdleConnections)
		for range 2 { // the second call reuses the connection, which is unresponsive
			resp, err := s.client.Get("http://svc/")
			if err != nil {
				t.Fatal(err)
			}
			conn := resp.Header.Get("Conn")
			if _, body := read(t, resp, nil); body != "HTTP/2.0 for www.example.com" {
				t.Error(body)
			}
			silent.Store(&conn)
		}
		s.Want(t, success, failure, success)
		if passed != 6 {
			t.Errorf("3 attempts have passed %d wrappers, want 6", passed)
		}
	})
}
