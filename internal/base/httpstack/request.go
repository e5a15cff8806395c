// Package httpstack supports http.RoundTrippers that are stacked with unknown wrappers between them.
package httpstack

import (
	"cmp"
	"net/http"
)

// Tag makes the copies of a request recognizable. The caller must own r.
//
// A context value cannot do that, because wrappers also use the context for their own requests, such
// as one for an access token. A header would reach the server. Pattern is ignored by clients, kept by
// Request.Clone and empty in a new request. A pattern that a server has set serves equally well.
func Tag(r *http.Request, tag string) { r.Pattern = cmp.Or(r.Pattern, tag) }

// HealthCheckTag is the tag of a health check.
const HealthCheckTag = "murmuration health check"

// Same reports whether r is the tagged request sent, as wrappers have passed it on: a copy for the
// same host, or a new request with the same method, host and path. A redirect is another request.
func Same(sent, r *http.Request) bool {
	if !SameHost(sent, r) || r.Method != sent.Method {
		return false
	}
	if r.Response != nil && r.Response != sent.Response {
		return false // The request follows a redirect.
	}
	return r.Pattern == sent.Pattern || r.URL.Path == sent.URL.Path
}

// SameHost reports whether the URLs of two requests have the same host and port.
func SameHost(a, b *http.Request) bool {
	return a.URL != nil && b.URL != nil && a.URL.Host == b.URL.Host
}

// CloseIdle closes the idle connections of rt, if it has a method to do so.
func CloseIdle(rt http.RoundTripper) {
	if c, ok := rt.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}
