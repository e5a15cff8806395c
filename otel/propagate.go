package otel

import (
	"net/http"

	"go.opentelemetry.io/otel/propagation"
)

// WithPropagators sets the propagator that Inject and Extract use. The default, also for nil, is the
// global one at the time of New. If the program sets a global propagator only later, that one is used
// from then on.
func WithPropagators(p propagation.TextMapPropagator) Option {
	return func(c *config) {
		if p != nil {
			c.propagators = p
		}
	}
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
