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
	url  url.URL
	body responseBody
}

func (x *exchange) newRequest() *request {
	if x.begun.Swap(true) {
		return new(request)
	}
	return &x.first
}

// copied returns a shallow copy of a request to a URL with the context of an attempt, and the connTrace
// that watches its connections. The connTrace is nil if untraced says that the base does not report them.
func (r *request) copied(ctx context.Context, cut context.CancelFunc, from *http.Request, to *url.URL, conns *conns, untraced bool) (*http.Request, *connTrace) {
	switch {
	case !untraced:
		s := &connTrace{Context: ctx, cut: cut, conns: conns, secure: to.Scheme == "https"}
		r.Request = *from.WithContext(s)
		return &r.Request, s
	case same(ctx, from.Context()):
		r.Request = *from
	default:
		r.Request = *from.WithContext(ctx)
	}
	return &r.Request, nil
}

// mayRepeat reports whether the request may be sent more than once: by the rule of net/http, by
// WithResend, or by Transport.Resend.
func (x *exchange) mayRepeat() bool {
	switch x.req.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return hasKey(x.req) || x.req.Context().Value(resendKey{}) != nil || x.t.Resend != nil && x.t.Resend(x.req)
}

// hasKey reports whether a request has an idempotency key, by which the server recognises
// repetitions.
func hasKey(r *http.Request) bool { return has(r, "Idempotency-Key", "X-Idempotency-Key") }

// mayHedge reports whether two attempts of the request may be under way at the same time.
func (x *exchange) mayHedge() bool {
	return x.idempotent && x.canRewind() && !has(x.req, "Upgrade", "Expect") && len(x.req.Trailer) == 0
}
