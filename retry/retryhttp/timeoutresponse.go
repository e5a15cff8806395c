package retryhttp

import (
	"maps"
	"net/http"
	"strings"
)

// sendTimeout responds to r in place of a success that was discarded. The handler must have
// returned, because it could otherwise still set trailers.
func (w *writer) sendTimeout(r *http.Request) {
	h := w.Header()
	maps.DeleteFunc(h, func(name string, _ []string) bool { return describesSuccess(name) })
	setWaited(w.ctx, h)
	w.setFailureHeaders(http.StatusGatewayTimeout)
	if contentType := r.Header.Get("Content-Type"); strings.HasPrefix(contentType, "application/grpc") {
		// gRPC reads 504 as UNAVAILABLE, which many clients take to mean that the call has not run.
		h.Set("Content-Type", contentType)
		h.Set("Grpc-Status", "4") // DEADLINE_EXCEEDED
		h.Set("Grpc-Message", "the client's timeout expired before the handler responded")
		w.ResponseWriter.WriteHeader(http.StatusOK)
		return
	}
	w.ResponseWriter.WriteHeader(http.StatusGatewayTimeout)
}

// describesSuccess reports whether a header belongs to the discarded response. The others stay,
// because an outer middleware may have set them for every response, as it does for CORS.
func describesSuccess(name string) bool {
	switch name {
	case "Content-Disposition", "Content-Encoding", "Content-Length", "Content-Range", "Content-Type",
		"Cache-Control", "Etag", "Expires", "Last-Modified", "Location", "Set-Cookie", "Trailer", "Upgrade":
		return true
	}
	return strings.HasPrefix(name, http.TrailerPrefix) || strings.HasPrefix(name, "Grpc-")
}
