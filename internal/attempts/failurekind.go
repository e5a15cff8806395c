package attempts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// FailureKind says what kind of failure r is, in words that other calls may see. The text of r.Err
// belongs to one call, and no filter can recognize the personal data in it. So the result consists
// of fixed phrases, numbers, and the names of types and services. It has no address either, since
// that may be a customer's.
func (r *Result) FailureKind() string {
	kind := r.ownKind()
	if chain := causechain.Sentence(r.Mark.Cause); chain != "" {
		return kind + "; " + chain
	}
	return kind
}

// ownKind is FailureKind without the cause chain.
func (r *Result) ownKind() string {
	if status := r.Mark.HTTPStatus; status != 0 {
		return "HTTP status " + strconv.Itoa(status)
	}
	for _, own := range []error{ErrFailedOver, ErrTimeout} {
		if errors.Is(r.Err, own) {
			return own.Error()
		}
	}
	if e, ok := errors.AsType[grpcError](r.Err); ok {
		if errors.Is(r.Err, context.Canceled) {
			return callerLeft
		}
		if !r.Unreached {
			return grpcKind(e.GRPCCode()) // The message may describe the server's own connections.
		}
		return withDetail(grpcKind(e.GRPCCode()), knownPhrase(r.Err))
	}
	if code, ok := plainGRPCCode(r.Err); ok {
		if grpcCodes[code] == "Canceled" && wasCancelled(r.Err) {
			return callerLeft
		}
		return withDetail(grpcKind(code), knownPhrase(r.Err))
	}

	detail := networkDetail(r.Err)
	if _, ok := errors.AsType[*net.DNSError](r.Err); ok {
		return withDetail("DNS lookup failed", detail)
	}
	switch {
	case r.Unreached:
		return withDetail("cannot connect", detail)
	case detail != "":
		return detail
	case r.TimedOut, strings.Contains(fmt.Sprint(r.Err), context.DeadlineExceeded.Error()):
		return "timeout"
	case wasCancelled(r.Err):
		return callerLeft
	}
	return fmt.Sprintf("an error of type %T", rootCause(r.Err))
}

const callerLeft = "the caller left before there was a response"

// wasCancelled reports whether err wraps or quotes context.Canceled. gRPC keeps only its text.
func wasCancelled(err error) bool {
	return errors.Is(err, context.Canceled) || strings.Contains(fmt.Sprint(err), context.Canceled.Error())
}

func withDetail(kind, detail string) string {
	if detail == "" {
		return kind
	}
	return kind + ": " + detail
}

// rootCause returns the innermost error. Of several, it follows the first.
func rootCause(err error) error {
	var next error
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		next = e.Unwrap()
	case interface{ Unwrap() []error }:
		if all := e.Unwrap(); len(all) > 0 {
			next = all[0]
		}
	}
	if next == nil {
		return err
	}
	return rootCause(next)
}

// grpcError is a failovergrpc.StatusError.
type grpcError interface {
	error
	GRPCCode() uint32
}

// grpcCodes are the names of the codes by their numbers, so that this package does not link gRPC.
var grpcCodes = []string{
	"OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound", "AlreadyExists", "PermissionDenied",
	"ResourceExhausted", "FailedPrecondition", "Aborted", "OutOfRange", "Unimplemented", "Internal", "Unavailable",
	"DataLoss", "Unauthenticated",
}

func grpcKind(code uint32) string {
	if code >= uint32(len(grpcCodes)) {
		return fmt.Sprint("gRPC status ", code)
	}
	return "gRPC status " + grpcCodes[code]
}

// plainGRPCCode returns the code of an error from a gRPC client that is not this library's.
func plainGRPCCode(err error) (code uint32, ok bool) {
	root := rootCause(err)
	if root == nil || reflect.TypeOf(root).String() != "*status.Error" {
		return 0, false
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(fmt.Sprint(root), "rpc error: code = "), " ")
	i := slices.Index(grpcCodes, name)
	return uint32(max(i, 0)), i >= 0
}

// networkDetail describes a failure of the network or of TLS. It returns "" for any other error.
func networkDetail(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	if phrase := knownPhrase(err); phrase != "" {
		return phrase
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection was closed: unexpected EOF"
	case IsHopeless(err):
		return fmt.Sprintf("an error of type %T", rootCause(err))
	}
	return ""
}

// knownPhrase returns the first of the known phrases that occurs in the text of err, or "". It goes by
// the text, because gRPC keeps nothing else, and most errors of TLS and HTTP/2 have no exported type.
func knownPhrase(err error) string {
	text := fmt.Sprint(err) // Unlike err.Error, Sprint survives a nil pointer.
	for _, p := range rewordedPhrases {
		if strings.Contains(text, p.found) {
			return p.said
		}
	}
	for _, p := range quotedPhrases {
		if strings.Contains(text, p) {
			return strings.Trim(p, ": ")
		}
	}
	return ""
}

// rewordedPhrases would be unclear without the names that follow them.
var rewordedPhrases = []struct{ found, said string }{
	{"x509: certificate is valid for", "x509: certificate is not valid for the server's name"},
	{"x509: certificate is not valid for any names", "x509: certificate is not valid for the server's name"},
	{"x509: cannot validate certificate for", "x509: certificate is not valid for the server's address"},
	{"failed to do connect handshake", "the proxy has refused the tunnel"},
	{"produced zero addresses", "no such host"},
	{"stream error: stream ID", "the HTTP/2 stream was reset"},
}

// quotedPhrases occur in the messages of the standard library, of gRPC and of this library. A specific
// phrase comes before a general one that the same message contains.
var quotedPhrases = slices.Concat(
	[]string{
		"x509: certificate signed by unknown authority",
		"x509: certificate has expired or is not yet valid",
		"x509: certificate specifies an incompatible key usage",
		"x509: failed to load system roots",
		"tls: failed to verify certificate",
		"remote error: tls: unknown certificate authority",
		"remote error: tls: internal error",
		"remote error: tls: unrecognized name",
	},
	hopelessPhrases,
	[]string{
		"server gave HTTP response to HTTPS client", "missing selected ALPN property", "TLS handshake timeout",
		"Proxy Authentication Required",
		"no such host", "server misbehaving",
		"connection refused", "connection reset", "broken pipe", "no route to host", "network is unreachable",
		"too many open files", "cannot assign requested address", "i/o timeout", "use of closed network connection",
		"timeout awaiting response headers", "server closed idle connection", "malformed HTTP response",
		"server sent GOAWAY", "client connection lost", "the server refused the HTTP/2 stream",
		"authentication handshake failed", "error reading server preface", "name resolver error",
		"transport connection broken", "client connection force closed", "read/write on closed pipe",
		"unsupported protocol scheme", "stopped after 10 redirects", "http: Handler timeout",
		"driver: bad connection", "sql: connection is already closed", "sql: database is closed",
		"sql: no rows in result set", "sql: transaction has already been committed or rolled back",
		"endpoint cannot reach a dependency that the other endpoints can reach", "the endpoint is a standby", "the stream has failed",
		"the connection was closed because another request on it was abandoned",
	},
)
