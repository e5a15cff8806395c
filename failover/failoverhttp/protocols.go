package failoverhttp

import (
	"net/http"
	"slices"
	"strings"
)

// sendVia sends a request with pool, which is base or a copy of it. Either way, a protocol that is
// registered with base gets the request first. host is the endpoint's Host.
//
// If the protocols are unknown, base sends the request, unless only the copy can verify the server's
// certificate.
func sendVia(base *http.Transport, pool http.RoundTripper, host string, r *http.Request) (*http.Response, error) {
	if pool == base {
		return base.RoundTrip(r)
	}
	protocol, known := registeredProtocol(base, r.URL.Scheme)
	if !known && !needsServerName(r, host) {
		return base.RoundTrip(r)
	}
	if protocol == nil || isSecureWebSocket(r) {
		return pool.RoundTrip(r)
	}
	resp, err := protocol.RoundTrip(r)
	if err != http.ErrSkipAltProtocol {
		return resp, err
	}
	if r.Body != nil && r.GetBody != nil { // the protocol may have read from the body
		_ = r.Body.Close()
		r = r.WithContext(r.Context())
		if r.Body, err = r.GetBody(); err != nil {
			return nil, err
		}
	}
	return pool.RoundTrip(r)
}

// needsServerName reports whether the certificate for r must be verified against an endpoint's Host.
func needsServerName(r *http.Request, host string) bool { return host != "" && r.URL.Scheme == "https" }

// isSecureWebSocket reports whether r opens a WebSocket over TLS. That needs HTTP/1, so net/http
// does not offer it to a registered protocol.
func isSecureWebSocket(r *http.Request) bool {
	if r.URL.Scheme != "https" || !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return false
	}
	tokens := strings.ReplaceAll(strings.ToLower(r.Header.Get("Connection")), ",", " ")
	return slices.Contains(strings.Fields(tokens), "upgrade")
}
