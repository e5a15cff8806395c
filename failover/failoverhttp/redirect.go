package failoverhttp

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
)

// An endpoint redirects to URLs with its own host, but the http.Client follows them as if they
// came from the host that the caller asked for. So a Location below the endpoint's URL is changed
// to one below the caller's URL. The next request then goes to the group again, and may reach
// any of its endpoints. What was absolute stays absolute, since clients that poll such a URL insist on that. Only if the caller
// has set a Host, and the endpoint names it, the Location becomes a path: the Client then keeps that Host.
//
// Any other Location stays as it is, and leads out of the group for good. A later redirect does
// not lead back in, because the host cannot tell: the caller may use the host of an endpoint in
// its URLs.

// awayKey is the context key that marks Response.Request when the response redirects out of the
// group of a Transport.
type awayKey struct{ t *Transport }

// left reports whether a request follows a redirect out of the group, directly or after others.
func (t *Transport) left(req *http.Request) bool {
	from := req.Response
	return from != nil && from.Request != nil && from.Request.Context().Value(awayKey{t}) != nil
}

func (t *Transport) leaving(req *http.Request) *http.Request {
	return req.WithContext(context.WithValue(req.Context(), awayKey{t}, true))
}

// away sends a request that has left the group.
func (t *Transport) away(req *http.Request) (*http.Response, error) {
	x := exchange{t: t, req: req}
	out := req.WithContext(req.Context())
	out.Header = x.header(req.Context(), false, 1) // without the number of earlier attempts
	resp, err := t.base.RoundTrip(out)
	if err != nil {
		awaitCancel(req)
	} else if resp != nil {
		delete(resp.Header, httpheader.Retry)
		delete(resp.Header, httpheader.Because)
		resp.Request = t.leaving(req)
	}
	return resp, err
}

// translate changes the URLs in the headers of an endpoint's response to what the caller can use.
func (x *exchange) translate(resp *http.Response, e *failover.Endpoint, sent *url.URL, host string) {
	if resp.Request = x.req; len(resp.Header) == 0 {
		return
	}
	if l := resp.Header["Location"]; len(l) > 0 && l[0] != "" {
		var stays bool
		if l[0], stays = x.translated(l[0], e, sent, host); !stays {
			resp.Request = x.t.leaving(x.req)
		}
	}
	if l := resp.Header["Content-Location"]; len(l) > 0 && l[0] != "" {
		l[0], _ = x.translated(l[0], e, sent, host)
	}
	for i, l := range resp.Header["Link"] {
		resp.Header["Link"][i] = x.links(l, e, sent, host)
	}
	if e.URL != "" {
		for i, cookie := range resp.Header["Set-Cookie"] {
			resp.Header["Set-Cookie"][i] = x.t.parsed(e).cookie(cookie, x.req.URL.Hostname(), x.isOpen())
		}
	}
}

// links returns a Link header (RFC 8288) with its references translated. These are the parts
// between angle brackets that are not in quotes.
func (x *exchange) links(l string, e *failover.Endpoint, sent *url.URL, host string) string {
	var b strings.Builder
	quoted, last := false, strings.LastIndexByte(l, '>') // to search behind the last one again and again would take long
	for i := 0; i < len(l); i++ {
		end := -1
		switch {
		case l[i] == '"':
			quoted = !quoted
		case l[i] == '\\' && quoted && i+1 < len(l):
			b.WriteByte(l[i])
			i++
		case l[i] == '<' && !quoted && i < last:
			end = strings.IndexByte(l[i:], '>')
		}
		if end < 0 {
			b.WriteByte(l[i])
			continue
		}
		ref, _ := x.translated(l[i+1:i+end], e, sent, host)
		b.WriteString("<" + ref + ">")
		i += end
	}
	return b.String()
}

// isOpen reports whether the caller keeps cookies by an http URL, so that its client would not send back any that are
// marked as Secure. A server that passes on the request of a client, as a reverse proxy does, passes on the cookies too,
// and must not take the mark from them.
func (x *exchange) isOpen() bool {
	return x.req.URL.Scheme == "http" && x.req.Context().Value(http.ServerContextKey) == nil
}

// cookie returns a Set-Cookie header for the caller, who uses another host than the endpoint's
// and a path without the endpoint's prefix. It changes only the attributes Path and Domain, and takes away
// Secure if the caller's URL is open while that of the endpoint is not.
func (b *baseURL) cookie(header, caller string, open bool) string {
	parts := strings.Split(header, ";")
	kept := parts[:1]
	for _, part := range parts[1:] {
		name, value, _ := strings.Cut(part, "=")
		value = strings.TrimSpace(value)
		switch strings.ToLower(strings.TrimSpace(name)) {
		case "secure":
			if open && b.scheme == "https" {
				continue
			}
		case "path":
			if path, below := strings.CutPrefix(value, b.prefix); b.prefix != "" && below && (path == "" || path[0] == '/') {
				part = " Path=" + cmp.Or(path, "/")
			}
		case "domain": // a client refuses cookies for another host than it asked
			if d := strings.TrimPrefix(value, "."); inDomain(b.hostname(), d) && !inDomain(caller, d) {
				continue
			}
		}
		kept = append(kept, part)
	}
	return strings.Join(kept, ";")
}

func inDomain(host, domain string) bool {
	host, domain = strings.ToLower(host), strings.ToLower(domain)
	return host == domain || strings.HasSuffix(host, "."+domain)
}

// translated returns an endpoint's URL reference in the form for the caller, and whether it leads
// to the group.
func (x *exchange) translated(ref string, e *failover.Endpoint, sent *url.URL, host string) (string, bool) {
	u, err := url.Parse(ref)
	if err != nil {
		return ref, true // the http.Client reports the error
	}
	bare, relative := u.Scheme == "" && u.Host == "", u.Scheme == ""
	u = sent.ResolveReference(u)
	if e.URL == "" { // requests to this endpoint keep their own URL
		return ref, sameHost(u, x.req.URL.Scheme, x.req.URL.Host)
	}
	b := x.t.parsed(e).of(x.req.URL)
	switch {
	case b.isMeant(u, host):
		path, below := strings.CutPrefix(u.EscapedPath(), b.escaped)
		switch {
		case b.escaped == "" && (bare || !relative && u.Scheme == x.req.URL.Scheme && sameHost(u, u.Scheme, x.req.URL.Host)):
			return ref, true
		case below && (b.escaped == "" || strings.HasPrefix(path, "/")):
			return x.reference(cmp.Or(path, "/"), u, relative || x.isCalled(u)), true
		case below && path == "" && b.slash == "":
			return x.reference("", u, relative || x.isCalled(u)), true
		}
		u.Scheme, u.Host = b.scheme, b.name
	case u.Scheme == x.req.URL.Scheme && sameHost(u, x.req.URL.Scheme, x.req.URL.Host):
		return ref, true // the endpoint has used the caller's own host
	}
	return u.String(), false
}

// isCalled reports whether a URL has the Host that the caller has set.
func (x *exchange) isCalled(u *url.URL) bool {
	return x.req.Host != "" && x.req.Host != x.req.URL.Host && sameHost(u, u.Scheme, x.req.Host)
}

// reference returns a reference below the caller's URL, with this path and the query and fragment of u.
func (x *exchange) reference(path string, u *url.URL, relative bool) string {
	if !relative {
		path = x.req.URL.Scheme + "://" + x.req.URL.Host + path
	} else if path == "" || strings.HasPrefix(path, "//") { // without a host, it would mean the present path, or be read as a host
		path = "//" + x.req.URL.Host + path
	}
	if u.ForceQuery || u.RawQuery != "" {
		path += "?" + u.RawQuery
	}
	if u.Fragment != "" {
		path += "#" + u.EscapedFragment()
	}
	return path
}

// isMeant reports whether a URL names the endpoint, by its own host, by its name or by the Host
// header that it got. An http URL may name an https endpoint: a server behind a proxy that ends TLS may believe
// that it is called by http, and following that URL literally would only lose the encryption.
func (b *baseURL) isMeant(u *url.URL, host string) bool {
	return u.User == nil && (u.Scheme == b.scheme || u.Scheme == "http" && b.scheme == "https") &&
		(sameHost(u, b.scheme, b.host) || sameHost(u, b.scheme, b.name) || sameHost(u, b.scheme, host))
}

// sameHost compares hosts and ports. The default port of a scheme may be left out.
func sameHost(u *url.URL, scheme, host string) bool {
	return strings.EqualFold(withoutPort(u.Scheme, u.Host), withoutPort(scheme, host))
}

func withoutPort(scheme, host string) string {
	if scheme == "https" {
		return strings.TrimSuffix(host, ":443")
	}
	return strings.TrimSuffix(host, ":80")
}
