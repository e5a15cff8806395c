package failoverhttp

import "net/http"

// Wrap returns a base for NewTransport that sends requests by around(base), for example to make a span for
// each attempt. If the Transport got the result of around itself, it could no longer choose the connections of
// an attempt, nor call a pod by the name in its certificate.
//
//	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper { return otelhttp.NewTransport(next) })
//	client := &http.Client{Transport: failoverhttp.NewTransport(group, base)}
//
// A nil base means http.DefaultTransport. What around returns must send a request at most once, with a context
// derived from the request's. Wrap and NewTransport each call around once.
func Wrap(base http.RoundTripper, around func(next http.RoundTripper) http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
	}
	return &wrapped{around(base), base, around}
}

type wrapped struct {
	http.RoundTripper
	base   http.RoundTripper
	around func(http.RoundTripper) http.RoundTripper
}

func (w *wrapped) Unwrap() http.RoundTripper                       { return w.base }
func (w *wrapped) Rewrap(next http.RoundTripper) http.RoundTripper { return w.around(next) }

// rewrapper is a wrapper that can be had around another RoundTripper too. Those of package otel are such.
type rewrapper interface {
	Unwrap() http.RoundTripper
	Rewrap(next http.RoundTripper) http.RoundTripper
}

// unwrap returns the *http.Transport in a wrapped base, and a function that puts the same wrappers around another
// RoundTripper. inner is nil if the base is not wrapped, or if there is something else in it.
func unwrap(base http.RoundTripper) (inner *http.Transport, around func(http.RoundTripper) http.RoundTripper) {
	w, ok := base.(rewrapper)
	if !ok {
		return nil, nil
	}
	next := w.Unwrap()
	if t, ok := next.(*http.Transport); ok {
		return t, w.Rewrap
	}
	inner, within := unwrap(next)
	return inner, func(next http.RoundTripper) http.RoundTripper { return w.Rewrap(within(next)) }
}

// viaChosen is what a wrapped base has in place of its *http.Transport. It sends each attempt by the connections that were
// chosen for it, so one wrapper serves all copies. All other requests go to the *http.Transport.
type viaChosen struct{ otherwise *http.Transport }

type viaKey struct{}

func (c viaChosen) RoundTrip(r *http.Request) (*http.Response, error) {
	if via, ok := r.Context().Value(viaKey{}).(http.RoundTripper); ok {
		return via.RoundTrip(r)
	}
	return c.otherwise.RoundTrip(r)
}
