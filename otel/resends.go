package otel

import (
	"context"
	"net/http"
	"runtime"
	"sync"
	"weak"

	"go.opentelemetry.io/otel/trace"
)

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
