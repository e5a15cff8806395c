package failoverhttp

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
)

// isInvalid reports whether http.Transport refuses to send a request because it is invalid. The
// checks are repeated here because http.Transport has no special error for this.
func isInvalid(r *http.Request) bool {
	if r.URL.Scheme != "http" && r.URL.Scheme != "https" {
		return true
	}
	if r.URL.Host == "" || r.Header == nil {
		return true
	}
	if r.Method != "" && !isToken(r.Method) {
		return true
	}
	for _, h := range []http.Header{r.Header, r.Trailer} {
		for name, values := range h {
			if !isToken(name) || strings.ContainsFunc(strings.Join(values, ""), isControl) {
				return true
			}
		}
	}
	return false
}

func isControl(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }

// isToken reports whether s is a token by RFC 9110, section 5.6.2.
func isToken(s string) bool {
	const allowed = "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	return s != "" && strings.TrimLeft(s, allowed) == ""
}

// writeErrorTexts are parts of the error texts with which net/http rejects a request while writing
// it. Only then does it know the limits of the connection and the length of the body. The texts are
// needed because net/http has no error values for these cases.
var writeErrorTexts = []string{
	"http: ContentLength=",
	"http: Request.ContentLength=",
	"request body larger than specified content length",
	"request header list larger than peer's advertised limit",
	"invalid request :path",
	"invalid HTTP header",
	"invalid HTTP trailer",
	"invalid Upgrade request header",
	"invalid Transfer-Encoding request header",
	"invalid Connection request header",
	"invalid Trailer key",
}

// unwritable reports whether an attempt has failed because net/http refused to write its request.
func unwritable(r *http.Request, err error) bool {
	// net/http closes the connection if a body is missing, and may return that error.
	if r.Body == nil && r.ContentLength > 0 && errors.Is(err, net.ErrClosed) {
		return true
	}
	text := err.Error()
	return slices.ContainsFunc(writeErrorTexts, func(r string) bool { return strings.Contains(text, r) })
}
