package retryhttp

import (
	"encoding/binary"
	"io"
	"maps"
	"net/http"
	"strings"
)

const (
	timeoutMessage = "the client's timeout expired before the handler responded"
	connectTimeout = `{"code":"deadline_exceeded","message":"` + timeoutMessage + `"}`

	connectEndStream     = `{"error":` + connectTimeout + `}` // the last message of a stream
	connectEndStreamFlag = 0x02
)

// sendTimeout responds to r in place of a response that was discarded. The handler must have
// returned, because it could otherwise still set trailers.
//
// An RPC client gets the timeout in its own protocol. It would read a bare 504 as UNAVAILABLE,
// which many clients take to mean that the call has not run.
func (w *writer) sendTimeout(r *http.Request) {
	h := w.Header()
	maps.DeleteFunc(h, func(name string, _ []string) bool { return describesResult(name) })
	setWaited(w.ctx, h)
	w.setFailureHeaders(http.StatusGatewayTimeout)
	out := w.ResponseWriter // A write fails only if the client has left.
	switch contentType := r.Header.Get("Content-Type"); {
	case strings.HasPrefix(contentType, "application/grpc"):
		h.Set("Content-Type", contentType)
		h.Set("Grpc-Status", "4") // DEADLINE_EXCEEDED
		h.Set("Grpc-Message", timeoutMessage)
		out.WriteHeader(http.StatusOK)
	case strings.HasPrefix(contentType, "application/connect+"):
		h.Set("Content-Type", contentType)
		out.WriteHeader(http.StatusOK)
		prefix := binary.BigEndian.AppendUint32([]byte{connectEndStreamFlag}, uint32(len(connectEndStream)))
		_, _ = out.Write(append(prefix, connectEndStream...))
	case isUnaryConnect(r):
		h.Set("Content-Type", "application/json")
		out.WriteHeader(http.StatusGatewayTimeout)
		_, _ = io.WriteString(out, connectTimeout)
	default:
		out.WriteHeader(http.StatusGatewayTimeout)
	}
}

// isUnaryConnect reports whether a request that is no stream belongs to the Connect protocol. Its
// Content-Type does not tell, since that may be application/json.
func isUnaryConnect(r *http.Request) bool {
	if r.Method == http.MethodGet {
		return r.URL.Query().Get("connect") == "v1"
	}
	return r.Header.Get("Connect-Protocol-Version") != ""
}

// describesResult reports whether a header belongs to the discarded response. The others stay,
// because an outer middleware may have set them for every response, as it does for CORS.
func describesResult(name string) bool {
	switch name {
	case "Content-Disposition", "Content-Encoding", "Content-Length", "Content-Range", "Content-Type",
		"Cache-Control", "Etag", "Expires", "Last-Modified", "Location", "Set-Cookie", "Trailer", "Upgrade",
		"Connect-Content-Encoding", "Retry-After", "Www-Authenticate":
		return true
	}
	if strings.HasPrefix(name, "Trailer-") {
		return true // A unary call of Connect has its trailers in the header.
	}
	return strings.HasPrefix(name, http.TrailerPrefix) || strings.HasPrefix(name, "Grpc-")
}
