package failoverhttp

import (
	"net/http"
	"net/url"
)

// This file recognizes an attempt that has timed out in a wrapper of the base, such as one that
// waits for an access token. That net/http has reported no connection is not enough: the wrapper may
// have sent the request by other means, or may still send it from another goroutine.

// timedOutInWrapper reports whether the attempt appears to have timed out before the wrappers passed
// its request on. That excuses the endpoint. Only withdraw decides whether the request is unsent.
func (a *attempt) timedOutInWrapper(sent *http.Request) bool {
	if a.bare || a.loop.Err() == nil {
		return false
	}
	p := a.trace.read()
	switch {
	case p.arrived:
		return false
	case p.nested: // A Transport in the base may have sent the request in a call of its own.
		return false
	case a.pools.httpTransport == nil:
		// Nothing can keep an opaque base from sending later, so net/http must have rejected the request.
		return p.late && !p.asked
	case sameHost(&url.URL{Scheme: sent.URL.Scheme, Host: p.addr}, sent.URL.Scheme, sent.URL.Host):
		return false // A wrapper has contacted the endpoint by itself.
	case p.late:
		return true
	}
	// The wrappers have kept the request. Earlier responses show whether they have other means.
	return a.pools.traces.Load() && !a.pools.skipsTrace.Load()
}

// withdraw keeps the wrappers from passing on a request that has timed out in them, and reports
// whether it is unsent.
func (a *attempt) withdraw(sent *http.Request) bool {
	if !a.trace.read().late {
		return false // A wrapper that has kept the request may still send it by other means.
	}
	// A wrapper that has sent the request by other means has read its body.
	if a.body != nil {
		return a.trace.withdraw() && a.body.unread()
	}
	if a.isSmallBody(sent.Body) {
		return a.trace.withdraw() && unreadBytes(sent.Body) == sent.ContentLength
	}
	// Without a body, the only evidence is that the wrappers have tried their only means too late.
	if a.pools.skipsTrace.Load() {
		return false
	}
	return a.trace.withdraw()
}
