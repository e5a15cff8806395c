package failoverhttp

import (
	"net/http"

	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// takeBecause takes the header Because off a response, and returns what it says if the endpoint is internal and has failed with
// a status that means the same as code. The names of services must not go on to strangers, as they would from a gateway
// that passes responses on. So people read them where programs log how a request has ended: in the status line, of which a
// proxy passes on only the number.
func takeBecause(resp *http.Response, code int, internal bool) (word string) {
	values := resp.Header[httpheader.Because]
	if values == nil {
		values = resp.Trailer[httpheader.Because] // of gRPC
	}
	if values == nil {
		return ""
	}
	delete(resp.Header, httpheader.Because)
	delete(resp.Trailer, httpheader.Because)
	if !internal || code < 500 && code != http.StatusTooManyRequests {
		return ""
	}
	word = causechain.Read(values)
	if s := causechain.Sentence(word); s != "" && resp.StatusCode != http.StatusOK { // as gRPC always has it
		resp.Status += "; " + s
	}
	return word
}
