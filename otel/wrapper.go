package otel

import "net/http"

// wrapper is a RoundTripper that has a function send each request by another one.
type wrapper struct {
	base http.RoundTripper
	send func(base http.RoundTripper, req *http.Request) (*http.Response, error)
}

// wrap returns a wrapper. A nil base means http.DefaultTransport.
func wrap(base http.RoundTripper, send func(http.RoundTripper, *http.Request) (*http.Response, error)) *wrapper {
	if base == nil {
		base = http.DefaultTransport
	}
	return &wrapper{base, send}
}

func (w *wrapper) RoundTrip(req *http.Request) (*http.Response, error) { return w.send(w.base, req) }

// Unwrap and Rewrap let a failoverhttp.Transport choose the connections of each attempt.
func (w *wrapper) Unwrap() http.RoundTripper { return w.base }

// Rewrap returns the same wrapper around another base.
func (w *wrapper) Rewrap(base http.RoundTripper) http.RoundTripper { return &wrapper{base, w.send} }

// CloseIdleConnections passes on http.Client.CloseIdleConnections.
func (w *wrapper) CloseIdleConnections() {
	if c, ok := w.base.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}
