package failoverhttp

import (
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
	first     *http.Request   // for the program's URL
	link      *http.Request   // the one that got the current part
	elsewhere []*http.Request // those that the program's client has made since it left the server of first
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
	c := redirectChain{first: requests[0], link: requests[len(requests)-1]}
	if left := slices.IndexFunc(requests, func(r *http.Request) bool { return !sameServer(r.URL, c.first.URL) }); left >= 0 {
		c.elsewhere = requests[left:]
	}
	return c
}

func (c *redirectChain) redirected() bool { return c.link != c.first }

// follow returns the request to which resp redirects req. It returns nil if resp is no redirect, or
// one that the program may not want to follow.
func (c *redirectChain) follow(req *http.Request, resp *http.Response) *http.Request {
	if !isRedirect(resp.StatusCode) || resp.Header.Get("Location") == "" {
		return nil
	}
	to, err := req.URL.Parse(resp.Header.Get("Location"))
	if err != nil {
		return nil
	}
	next := &http.Request{Method: http.MethodGet, URL: to, Header: http.Header{}, Response: resp, Cancel: req.Cancel}
	if sameServer(req.URL, to) {
		next.Header, next.Host = req.Header, req.Host
		return next
	}
	for _, earlier := range slices.Backward(c.elsewhere) {
		if sameServer(earlier.URL, to) {
			next.Header, next.Host = earlier.Header, earlier.Host
			return next
		}
	}
	if !c.allowsNewServer(to) {
		return nil
	}
	for _, name := range contentHeaders {
		if values, ok := c.first.Header[name]; ok {
			next.Header[name] = values
		}
	}
	return next
}

// allowsNewServer reports whether the client has followed a redirect to another server, with no more
// encryption than u has.
func (c *redirectChain) allowsNewServer(u *url.URL) bool {
	return slices.ContainsFunc(c.elsewhere, func(req *http.Request) bool {
		return u.Scheme == "https" || u.Scheme == req.URL.Scheme
	})
}

func sameServer(a, b *url.URL) bool {
	return a != nil && b != nil && a.Scheme == b.Scheme && sameHost(a, b.Scheme, b.Host)
}

func isRedirect(code int) bool {
	switch code {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return true
	}
	return false
}
