package failoverhttp

import (
	"net/http"

	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// takeCauseChain removes the Because header from a response. It returns the cause chain if the
// endpoint is internal and code, the effective status, is a 5xx, 408 or 429.
//
// The header is removed so that a gateway which forwards responses does not reveal service names to
// untrusted clients. The cause is appended to Response.Status instead, because programs log that
// text and proxies forward only the number.
func takeCauseChain(resp *http.Response, code int, internal bool) (chain string) {
	values := resp.Header[httpheader.Because]
	if values == nil {
		values = resp.Trailer[httpheader.Because] // gRPC sends it in the trailer
	}
	if values == nil {
		return ""
	}
	delete(resp.Header, httpheader.Because)
	delete(resp.Trailer, httpheader.Because)
	if !internal || !mayHaveCause(code) {
		return ""
	}
	chain = causechain.Read(values)
	// gRPC responses always have status 200.
	if s := causechain.Sentence(chain); s != "" && resp.StatusCode != http.StatusOK {
		resp.Status += "; " + s
	}
	return chain
}
