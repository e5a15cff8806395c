package otel

import (
	"cmp"
	"context"
	"net/http"
	"runtime"
	"sync"
	"weak"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// WithPropagators sets the propagator that Inject and Extract use. The default, also for nil, is the
// global one at the time of New. If the program sets a global propagator only later, that one is used
// from then on.
func WithPropagators(p propagation.TextMapPropagator) Option {
	return func(c *config) { c.propagators = cmp.Or(p, c.propagators) }
}

// Inject returns a RoundTripper that sends the trace context and baggage of each attempt in the
// request's headers, including the number of earlier attempts (see WithBaggage). Use it if your HTTP
// client has no instrumentation that does so:
//
//	client := &http.Client{Transport: failoverhttp.NewTransport(g, t.Inject(nil))}
//
// A nil base means http.DefaultTransport.
func (t *Telemetry) Inject(base http.RoundTripper) http.RoundTripper {
	return wrap(base, func(base http.RoundTripper, req *http.Request) (*http.Response, error) {
		sent := req.Clone(req.Context()) // a RoundTripper must not change the request that it gets
		t.propagators.Inject(req.Context(), propagation.HeaderCarrier(sent.Header))
		return base.RoundTrip(sent)
	})
}

// Extract returns a handler that reads the trace context and baggage from a request's headers, and
// calls next with them in the request's context. The calls that next makes then belong to the same
// trace, and know the number of earlier attempts (see FromBaggage). Use it if your server has no
// instrumentation that does so.
func (t *Telemetry) Extract(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := t.propagators.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
		next.ServeHTTP(w, r.WithContext(FromBaggage(ctx)))
	})
}

// Resends returns a RoundTripper that sets http.request.resend_count on the CLIENT spans of requests
// that are sent again, redirects included. The semantic conventions want that attribute, and an HTTP
// instrumentation below a retry loop cannot know its value. Put Resends inside that instrumentation:
//
//	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper { return otelhttp.NewTransport(t.Resends(next)) })
//	client := &http.Client{Transport: failoverhttp.NewTransport(g, base)}
//
// A nil base means http.DefaultTransport.
func (t *Telemetry) Resends(base http.RoundTripper) http.RoundTripper { return wrap(base, t.resend) }

func (t *Telemetry) resend(base http.RoundTripper, req *http.Request) (*http.Response, error) {
	n, above := before(req)
	if s := scopeOf(req.Context(), attemptScope{t}); s != nil {
		n, above = n+s.number-1, s.Context
	}
	if n > 0 {
		if span := trace.SpanFromContext(req.Context()); span != trace.SpanFromContext(above) { // otherwise no instrumentation has started a span
			span.SetAttributes(resendKey.Int(n))
		}
	}
	resp, err := base.RoundTrip(req)
	if err == nil && resp.Header["Location"] != nil {
		key := weak.Make(resp)
		requests.Store(key, n+1)
		runtime.AddCleanup(resp, func(key weak.Pointer[http.Response]) { requests.Delete(key) }, key)
	}
	return resp, err
}

// requests has how many requests led to a response that may be a redirect. The http.Client keeps that response in the
// request that follows from it, and nothing else that comes from here.
var requests sync.Map

// before returns how many requests were sent before a redirect led an http.Client to this one, and the context of the
// latest of them.
func before(req *http.Request) (n int, last context.Context) {
	from := req.Response
	if from == nil || from.Request == nil {
		return 0, nil
	}
	if sent, ok := requests.Load(weak.Make(from)); ok {
		n, _ = sent.(int)
	}
	return n, from.Request.Context()
}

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
