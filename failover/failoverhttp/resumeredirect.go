package failoverhttp

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
)

// This file follows the redirects of a continuation. The program's http.Client is out of reach by
// then, and with it its CheckRedirect, its cookie jar and any wrapper that adds credentials for one
// host. The requests that it has made at the start of the download show what it allows.

// maxRedirects is the limit of an http.Client.
const maxRedirects = 10

// contentHeaders select the content of a response, and hold no credentials.
var contentHeaders = []string{"Accept", "Accept-Encoding", "Accept-Language", "User-Agent"}

// redirectChain has the requests by which a download has found its content.
type redirectChain struct {
	first *http.Request // the earliest one that may be repeated, which is usually for the program's URL
	link  *http.Request // the one that got the current part

	// followed are the requests that the program's client has made because of a redirect, and elsewhere
	// those of them since it left the server of the program's URL.
	followed, elsewhere []*http.Request
}

// requestsLeadingTo returns req, preceded by the requests whose redirects have led to it. It leaves
// out those that another transport has sent to its own endpoints, because t cannot repeat them.
func (t *Transport) requestsLeadingTo(req *http.Request) []*http.Request {
	requests := []*http.Request{req}
	for req.Response != nil && req.Response.Request != nil {
		req = req.Response.Request
		marker, _ := req.Context().Value(markerKey{}).(*Transport)
		if marker != nil && marker != t && !marker.sharesPerHost(t) {
			break
		}
		requests = append(requests, req)
	}
	slices.Reverse(requests)
	return requests
}

// sharesPerHost reports whether both transports may belong to one PerHost.
func (t *Transport) sharesPerHost(other *Transport) bool { return t.perHost && other.perHost }

// newRedirectChain copies the requests, which the program may reuse.
func newRedirectChain(requests []*http.Request) redirectChain {
	for i, req := range requests {
		requests[i] = req.Clone(req.Context())
	}
	last := len(requests) - 1
	c := redirectChain{first: requests[last], link: requests[last], followed: requests[1:]}
	for i := last; i >= 0 && isPlainGet(requests[i]); i-- {
		c.first = requests[i]
	}
	if left := slices.IndexFunc(requests, func(r *http.Request) bool { return !sameServer(r.URL, requests[0].URL) }); left >= 0 {
		c.elsewhere = requests[left:]
	}
	return c
}

// isPlainGet reports whether req is a GET without a body. A POST, for example, may have created the
// file to which it redirects, and must not be repeated.
func isPlainGet(req *http.Request) bool {
	return cmp.Or(req.Method, http.MethodGet) == http.MethodGet && (req.Body == nil || req.Body == http.NoBody)
}

func (c *redirectChain) redirected() bool { return c.link != c.first }

// follow returns the request to which resp redirects req. It returns nil if resp is no redirect, or
// one that the program may not want to follow. allowsNewServer is Transport.ResumeRedirect.
func (c *redirectChain) follow(req *http.Request, resp *http.Response, allowsNewServer func(*url.URL) bool) *http.Request {
	if !isRedirect(resp.StatusCode) || resp.Header.Get("Location") == "" {
		return nil
	}
	to, err := req.URL.Parse(resp.Header.Get("Location"))
	if err != nil {
		return nil
	}
	next := &http.Request{Method: http.MethodGet, URL: to, Header: http.Header{}, Response: resp, Cancel: req.Cancel}
	if sameServer(req.URL, to) {
		next.Header, next.Host = c.headerAtSameServer(req), req.Host
		return next
	}
	if earlier := lastRequestTo(to, c.elsewhere); earlier != nil {
		next.Header, next.Host = earlier.Header, earlier.Host
		return next
	}
	if allowsNewServer == nil || !allowsNewServer(to) {
		return nil // CheckRedirect may forbid that server.
	}
	for _, name := range contentHeaders {
		if values, ok := c.first.Header[name]; ok {
			next.Header[name] = values
		}
	}
	return next
}

// headerAtSameServer returns the headers for a redirect from req to another path of its server. The
// client's CheckRedirect may remove some, and its cookies may be limited to a path.
func (c *redirectChain) headerAtSameServer(req *http.Request) http.Header {
	header := http.Header{}
	earlier := lastRequestTo(req.URL, c.followed)
	if earlier == nil {
		maps.Copy(header, req.Header)
		header.Del("Cookie")
		return header
	}
	for name, values := range earlier.Header {
		if name == "Cookie" || hasHeader(req, name) {
			header[name] = values
		}
	}
	return header
}

// lastRequestTo returns the last of the requests that went to the server of u, or nil.
func lastRequestTo(u *url.URL, requests []*http.Request) *http.Request {
	for _, req := range slices.Backward(requests) {
		if sameServer(req.URL, u) {
			return req
		}
	}
	return nil
}

func sameServer(a, b *url.URL) bool {
	if a == nil || b == nil {
		return false
	}
	return a.Scheme == b.Scheme && sameHost(a, b.Scheme, b.Host)
}

func isRedirect(code int) bool {
	switch code {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return true
	}
	return false
}
