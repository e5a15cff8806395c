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

	"github.com/murmuration-go/murmuration/internal/base/httpstack"
)

// WithPropagators sets the propagator that Inject and Extract use. The default, also for nil, is
// the global propagator at the time of New. If the program sets a global propagator only later,
// that one is used from then on.
func WithPropagators(p propagation.TextMapPropagator) Option {
	return func(c *config) { c.propagators = cmp.Or(p, c.propagators) }
}

// Inject returns a RoundTripper that sends the trace context and baggage of each attempt in the
// request's headers, including the number of earlier attempts (see WithBaggage). Use it if your HTTP
// client has no instrumentation that does so:
//
//	client := &http.Client{Transport: failoverhttp.NewTransport(g, t.Inject(nil)).Only("payments")}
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
// trace, and inherit the number of earlier attempts (see FromBaggage). Use it if your server has no
// instrumentation that does so.
func (t *Telemetry) Extract(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := t.propagators.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
		next.ServeHTTP(w, r.WithContext(FromBaggage(ctx)))
	})
}

// Resends returns a RoundTripper that sets http.request.resend_count on the CLIENT spans of retries
// and redirected requests. The semantic conventions require that attribute, but HTTP
// instrumentation inside a retry loop cannot know its value. Put Resends inside that
// instrumentation:
//
//	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper {
//		return otelhttp.NewTransport(t.Resends(next))
//	})
//	client := &http.Client{Transport: failoverhttp.NewTransport(g, base).Only("payments")}
//
// A nil base means http.DefaultTransport.
func (t *Telemetry) Resends(base http.RoundTripper) http.RoundTripper { return wrap(base, t.resend) }

func (t *Telemetry) resend(base http.RoundTripper, req *http.Request) (*http.Response, error) {
	n, parent := redirectHistory(req)
	if s := scopeOf(req.Context(), attemptScope{t}); s != nil {
		n += s.number - 1
		parent = s.Context
	}
	if n > 0 {
		if span := trace.SpanFromContext(req.Context()); span != trace.SpanFromContext(parent) { // otherwise no instrumentation has started a span
			span.SetAttributes(resendKey.Int(n))
		}
	}
	resp, err := base.RoundTrip(req)
	if err == nil && resp.Header["Location"] != nil {
		key := weak.Make(resp)
		requestCounts.Store(key, n+1)
		runtime.AddCleanup(resp, func(key weak.Pointer[http.Response]) { requestCounts.Delete(key) }, key)
	}
	return resp, err
}

// requestCounts maps a weak pointer to a response that may be a redirect to the number of requests
// that led to it. The response is the key because it is the only value that http.Client carries
// over into the next request.
var requestCounts sync.Map

// redirectHistory returns how many requests were sent before a redirect led an http.Client to req,
// and the context of the latest of them.
func redirectHistory(req *http.Request) (n int, last context.Context) {
	from := req.Response
	if from == nil || from.Request == nil {
		return 0, nil
	}
	if sent, ok := requestCounts.Load(weak.Make(from)); ok {
		n, _ = sent.(int)
	}
	return n, from.Request.Context()
}

// wrapper is a RoundTripper that passes each request to send, together with the base RoundTripper.
type wrapper struct {
	base http.RoundTripper
	send func(base http.RoundTripper, req *http.Request) (*http.Response, error)
}

// wrap returns a wrapper. A nil base means http.DefaultTransport.
func wrap(base http.RoundTripper, send func(http.RoundTripper, *http.Request) (*http.Response, error)) *wrapper {
	return &wrapper{httpstack.OrDefault(base), send}
}

func (w *wrapper) RoundTrip(req *http.Request) (*http.Response, error) { return w.send(w.base, req) }

// Unwrap returns the base. Together with Rewrap, it lets a failoverhttp.Transport choose the
// connection pool for each attempt.
func (w *wrapper) Unwrap() http.RoundTripper { return w.base }

// Rewrap returns the same wrapper around another base.
func (w *wrapper) Rewrap(base http.RoundTripper) http.RoundTripper { return &wrapper{base, w.send} }

// CloseIdleConnections forwards http.Client.CloseIdleConnections to the base.
func (w *wrapper) CloseIdleConnections() {
	if c, ok := w.base.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}
