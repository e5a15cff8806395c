package failoverhttp

import (
	"context"
	"net"
	"net/http"
	"time"
)

// http2Scheme is the scheme under which golang.org/x/net/http2 registers its settings with an
// http.Transport.
const http2Scheme = "http/2"

// http2Settings is what net/http asks of that registration, apart from the methods of
// inheritedSettings. It has to keep accepting these methods for the released versions of x/net.
type http2Settings interface {
	http.RoundTripper
	HTTP2Config() http.HTTP2Config
	DisableCompression() bool
	MaxHeaderListSize() int64
	IdleConnTimeout() time.Duration
	ConnFromContext(context.Context) net.Conn
	DialFromContext(ctx context.Context, network, addr string) (net.Conn, error)
}

// inheritHTTP2Settings gives a copy of base the settings that the program has made through
// golang.org/x/net/http2, such as pings, which Clone omits. They are registered and not copied into
// fields, because some have no field, and net/http has its own rules for merging the others.
func inheritHTTP2Settings(copied, base *http.Transport) {
	registered, _ := registeredProtocol(base, http2Scheme)
	if settings, ok := registered.(http2Settings); ok {
		copied.RegisterProtocol(http2Scheme, inheritedSettings{settings})
	}
}

// inheritedSettings lends the settings of a base to a copy, but not its connections.
type inheritedSettings struct{ http2Settings }

// Registered does nothing, so that the program's http2.Transport stays attached to the base.
func (inheritedSettings) Registered(*http.Transport) {}

// ExternalRoundTrip keeps the copy out of the program's ClientConnPool, whose connections may be
// unresponsive or made for another server name.
func (inheritedSettings) ExternalRoundTrip() bool { return false }
