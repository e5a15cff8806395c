package failoverhttp

import (
	"context"
	"net/http"
	"net/url"
)

// request holds the request that an attempt sends and the body of its response, so that both need
// only one allocation. The request of the first attempt is part of the exchange.
type request struct {
	http.Request
	url     url.URL
	body    responseBody
	handoff handoff
}

func (x *exchange) newRequest() *request {
	if x.firstInUse.Swap(true) {
		return new(request)
	}
	return &x.first
}

// copyFrom returns a shallow copy of a request with the context ctx, and the connTrace that watches
// its connections to the given URL. cut cancels ctx, and may be nil. The connTrace is nil if
// untraced is set, which means that the base does not report its connections.
func (r *request) copyFrom(ctx context.Context, cut context.CancelFunc, from *http.Request, to *url.URL, pools *connPools, untraced bool) (*http.Request, *connTrace) {
	switch {
	case !untraced:
		s := &connTrace{Context: ctx, cut: cut, pools: pools, secure: to.Scheme == "https"}
		r.Request = *from.WithContext(s)
		return &r.Request, s
	case samePointer(ctx, from.Context()):
		r.Request = *from
	default:
		r.Request = *from.WithContext(ctx)
	}
	return &r.Request, nil
}

// mayRepeat reports whether the request may be sent more than once: by its method or its key, by
// WithResend, or by Transport.Resend.
func (t *Transport) mayRepeat(r *http.Request) bool {
	switch r.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, "QUERY":
		return true
	}
	if hasIdempotencyKey(r) || r.Context().Value(resendKey{}) != nil {
		return true
	}
	return t.Resend != nil && t.Resend(r)
}

// hasIdempotencyKey reports whether a request has a key by which the server detects duplicates.
func hasIdempotencyKey(r *http.Request) bool {
	return hasHeader(r, "Idempotency-Key", "X-Idempotency-Key")
}

// mayHedge reports whether two attempts of the request may be in flight at the same time.
func (x *exchange) mayHedge() bool {
	if !x.idempotent || !x.canRewind() {
		return false
	}
	return !hasHeader(x.req, "Upgrade", "Expect") && len(x.req.Trailer) == 0
}

// closeBody closes the body of a request that will not be sent, as a RoundTripper must.
func closeBody(r *http.Request) {
	if r.Body != nil {
		_ = r.Body.Close()
	}
}
