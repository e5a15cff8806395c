package failoverhttp_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

// TestOpenBodyCounts checks that a response counts as an in-flight request until its body is
// closed, so that other requests go to the other endpoint meanwhile.
func TestOpenBodyCounts(t *testing.T) {
	last := ""
	base := stub(func(r *http.Request) (*http.Response, error) {
		last = r.URL.Host
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("answer")), Request: r}, nil
	})
	s := newSetup(t, failover.Config{}, base, "http://a.test", "http://b.test")
	if err := s.group.Update([]failover.Endpoint{{Name: "a", URL: "http://a.test"}, {Name: "b", URL: "http://b.test"}}); err != nil {
		t.Fatal(err)
	}
	open, err := s.client.Get("http://svc/events")
	if err != nil {
		t.Fatal(err)
	}
	busy := last
	again := func() (n int) {
		for range 50 {
			resp, err := s.client.Get("http://svc/")
			read(t, resp, err)
			if last == busy {
				n++
			}
		}
		return n
	}
	if n := again(); n > 0 {
		t.Errorf("%d of 50 requests went to the endpoint with an open response", n)
	}
	_ = open.Body.Close()
	if again() == 0 {
		t.Error("no request went there after the response was closed")
	}
}
