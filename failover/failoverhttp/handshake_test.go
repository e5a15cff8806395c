package failoverhttp_test

import (
	"crypto/x509"
	"net/http"
	"net/http/httptrace"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestBadCertificateBehindALoadBalancer(t *testing.T) {
	for _, method := range []string{"GET", "POST"} {
		virtualtime.Test(t, func(t *testing.T) {
			handshakes, badEvery := 0, 10
			c := failover.Config{Endpoints: []failover.Endpoint{{URL: "https://a.test"}}}
			rt := groupLayer(t, "a", c)(stub(func(r *http.Request) (*http.Response, error) {
				trace := httptrace.ContextClientTrace(r.Context())
				trace.GetConn("a.test:443")
				handshakes++
				if handshakes%badEvery == 0 {
					return nil, x509.UnknownAuthorityError{}
				}
				trace.GotConn(httptrace.GotConnInfo{})
				return respond(200), nil
			}))
			for range 30 {
				resp, err := rt.RoundTrip(request(t, method, "https://a/", ""))
				read(t, resp, err)
				time.Sleep(time.Minute)
			}
			badEvery = 1
			for _, limit := range []time.Duration{5 * time.Second, 0} {
				start := time.Now()
				_, err := rt.RoundTrip(request(t, method, "https://a/", ""))
				if took := time.Since(start); err == nil || took > limit {
					t.Errorf("%s: got %v after %v, want an error within %v", method, err, took, limit)
				}
				time.Sleep(2 * time.Minute)
			}
		})
	}
}
