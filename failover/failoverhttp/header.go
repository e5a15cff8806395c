package failoverhttp

import (
	"context"
	"net/http"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/retry"
)

// header returns the headers of an attempt whose context is loop. Only internal endpoints get the
// headers that describe the attempt, and their values always come from loop. Headers that a proxy
// has copied from its inbound request are removed.
func (x *exchange) header(loop context.Context, internal bool, number int) http.Header {
	describe := internal
	if describe {
		_, limited := loop.Deadline()
		describe = limited || retry.Previous(loop) > 0 || attempts.Of(loop).PriorityHeader() != ""
	}
	// An *http.Transport changes no headers.
	if number == 1 && !describe && (x.noHeaders || x.t.pools.httpTransport != nil && !x.t.wraps && !hasHeader(x.req, reservedHeaders...)) {
		return x.req.Header
	}
	h := http.Header{}
	if !x.noHeaders {
		h = x.req.Header.Clone()
	}
	switch {
	case h == nil: // invalid; the base reports the error
	case describe:
		httpheader.Set(loop, h)
	default:
		for _, name := range reservedHeaders {
			h.Del(name)
		}
	}
	return h
}

// reservedHeaders are the headers that only the Transport may set.
var reservedHeaders = []string{httpheader.PreviousAttempts, httpheader.Timeout, httpheader.Priority}

// hasHeader reports whether a request has any of the named headers, even without a value.
func hasHeader(r *http.Request, names ...string) bool {
	for _, name := range names {
		if _, ok := r.Header[name]; ok {
			return true
		}
	}
	return false
}
