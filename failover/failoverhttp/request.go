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

	response *http.Response // nil unless the attempt has returned one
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

// closeBody closes the body of a request that will not be sent, as a RoundTripper must.
func closeBody(r *http.Request) {
	if r.Body != nil {
		_ = r.Body.Close()
	}
}
