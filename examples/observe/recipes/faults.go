package recipes

import (
	"net/http"

	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// withFaults responds with 503 to the attempts that inject selects.
func withFaults(base http.RoundTripper, inject func(*http.Request) bool) http.RoundTripper {
	return failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper {
		return roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if !inject(r) {
				return next.RoundTrip(r)
			}
			if r.Body != nil {
				_ = r.Body.Close()
			}
			return &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
		})
	})
}
