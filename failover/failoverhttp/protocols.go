package failoverhttp

import (
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
)

// protocolsField is where an http.Transport keeps what RegisterProtocol was given. Clone omits it,
// and no method returns it. Sending a request to the base to find out would use the very connections
// that a copy is meant to avoid. TestRegisteredProtocol fails if net/http changes the field.
var protocolsField, _ = reflect.TypeFor[http.Transport]().FieldByName("altProto")

// registeredProtocol returns the RoundTripper that the program has registered with t for a scheme,
// or nil.
func registeredProtocol(t *http.Transport, scheme string) http.RoundTripper {
	if protocolsField.Type != reflect.TypeFor[atomic.Value]() {
		return nil
	}
	field := (*atomic.Value)(reflect.ValueOf(t).Elem().FieldByIndex(protocolsField.Index).Addr().UnsafePointer())
	all, _ := field.Load().(map[string]http.RoundTripper)
	if rt := all[scheme]; rt != nil && !isHTTP2Pool(reflect.TypeOf(rt)) {
		return rt
	}
	return nil
}

// isHTTP2Pool reports whether t is the type that HTTP/2 registers for the base's own connections.
func isHTTP2Pool(t reflect.Type) bool {
	return (strings.HasPrefix(t.PkgPath(), "net/http") || t.PkgPath() == "golang.org/x/net/http2") && strings.HasSuffix(t.Name(), "RoundTripper")
}

// sendVia sends a request with pool, which is base or a copy of it. Either way, a protocol that is
// registered with base gets the request first.
func sendVia(base *http.Transport, pool http.RoundTripper, r *http.Request) (*http.Response, error) {
	if pool == base {
		return base.RoundTrip(r)
	}
	protocol := registeredProtocol(base, r.URL.Scheme)
	if protocol == nil {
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
