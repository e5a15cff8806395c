package attempts

import (
	"net"
	"reflect"
	"slices"
	"strings"
)

// IsHopeless reports whether the type of err shows a failure that waiting cannot cure: a certificate
// that either side rejects, a server without TLS, an impossible address, or a proxy that denies
// access. An unknown host is not among them, because a name can vanish while its server restarts.
//
// Like FindError, it does not look inside the error of a nested call.
func IsHopeless(err error) bool {
	err = Unmarked(err)
	if err != nil && slices.Contains(tlsErrorTypes, reflect.TypeOf(err).String()) {
		return true
	}
	switch e := err.(type) {
	case *net.AddrError, net.InvalidAddrError, net.UnknownNetworkError:
		return true
	case *net.DNSError:
		return e.Err == "unknown port"
	case *net.OpError: // TLS alerts and SOCKS replies have no exported types
		return IsHopeless(e.Err) || e.Err != nil && DescribesHopeless(e.Op+": "+e.Err.Error())
	case interface{ NotSent() bool }:
		return false
	case interface{ Unwrap() error }:
		return IsHopeless(e.Unwrap())
	case interface{ Unwrap() []error }: // a driver may have tried several hosts, of which one can recover
		return slices.ContainsFunc(e.Unwrap(), IsHopeless) && !slices.ContainsFunc(e.Unwrap(), isOutage)
	}
	return false
}

// tlsErrorTypes are given by name, so that packages retry and breaker do not link crypto/tls.
var tlsErrorTypes = []string{
	"*tls.CertificateVerificationError", "tls.RecordHeaderError",
	"x509.UnknownAuthorityError", "x509.HostnameError", "x509.CertificateInvalidError", "x509.SystemRootsError",
}

func isOutage(err error) bool {
	if IsHopeless(err) {
		return false
	}
	return NoConnection(err) || Broke(err) || IsTimeout(err)
}

// hopelessPhrases occur in the standard library's messages for the errors of IsHopeless. The alerts
// "internal error" and "unrecognized name" are omitted, since a server that is still loading its
// certificates sends them.
var hopelessPhrases = []string{
	"x509: ",
	"tls: failed to verify certificate",
	"tls: first record does not look like a TLS handshake",

	"remote error: tls: bad certificate",
	"remote error: tls: certificate required",
	"remote error: tls: expired certificate",
	"remote error: tls: revoked certificate",
	"remote error: tls: unknown certificate",
	"remote error: tls: unsupported certificate",
	"remote error: tls: access denied",
	"remote error: tls: handshake failure",
	"remote error: tls: insufficient security level",
	"remote error: tls: no application protocol",
	"remote error: tls: protocol version not supported",

	": invalid port",
	": unknown port",
	": missing port in address",
	": too many colons in address",

	"connection not allowed by ruleset",
	"no acceptable authentication methods",
	"username/password authentication failed",
}

// DescribesHopeless is IsHopeless for the failure of a connection of which only the text is left.
// Never pass it a server's message, which may describe the server's own connections.
func DescribesHopeless(text string) bool {
	return slices.ContainsFunc(hopelessPhrases, func(p string) bool { return strings.Contains(text, p) })
}

// TunnelDenied reports whether a forward proxy that has refused a CONNECT with this status will go
// on doing so. Otherwise it is busy, or cannot reach the server at present.
func TunnelDenied(status int) bool {
	switch status {
	case 408, 429: // Request Timeout, Too Many Requests
		return false
	case 501, 505: // Not Implemented, HTTP Version Not Supported
		return true
	}
	return status < 500
}
