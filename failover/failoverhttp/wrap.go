package failoverhttp

import "net/http"

// Wrap returns a base for NewTransport that sends requests through around(base), for example to
// create a span for each attempt. If you passed the result of around to NewTransport directly, the
// Transport could neither choose the connection of an attempt nor verify a pod's certificate by its
// Host.
//
//	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper { return otelhttp.NewTransport(next) })
//	client := &http.Client{Transport: failoverhttp.NewTransport(group, base)}
//
// A nil base means http.DefaultTransport. The RoundTripper that around returns must send a request
// at most once, with a context derived from the request's. Wrap and NewTransport each call around
// once.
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

// rewrapper is a wrapper that can be recreated around another RoundTripper. The wrappers of package
// otel implement it.
type rewrapper interface {
	Unwrap() http.RoundTripper
	Rewrap(next http.RoundTripper) http.RoundTripper
}

// unwrap returns the *http.Transport in a wrapped base, and a function that puts the same wrappers
// around another RoundTripper. inner is nil if the base is not wrapped, or wraps something else.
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

// poolSelector replaces the *http.Transport inside a wrapped base. It sends each attempt through
// the pool that was chosen for it, so one wrapper serves all copies. All other requests go to the
// original *http.Transport.
type poolSelector struct{ otherwise *http.Transport }

type poolKey struct{}

func (c poolSelector) RoundTrip(r *http.Request) (*http.Response, error) {
	if via, ok := r.Context().Value(poolKey{}).(http.RoundTripper); ok {
		return via.RoundTrip(r)
	}
	return c.otherwise.RoundTrip(r)
}
