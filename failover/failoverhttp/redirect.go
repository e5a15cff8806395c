package failoverhttp

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
)

// An endpoint redirects to URLs with its own host, but the http.Client follows them as if they came
// from the host that the caller requested. So a Location under the endpoint's URL is rewritten to
// one under the caller's URL. The next request then goes to the group again, and tries that
// endpoint first. An absolute URL stays absolute, because clients that poll such a URL require that.
// The exception is a Location that names the Host which the caller has set: it becomes a path, so
// that the Client keeps that Host.
//
// Any other Location is left unchanged, and leads out of the group permanently. A later redirect
// does not lead back in, because its host is ambiguous: the caller may use the host of an endpoint
// in its own URLs.

// outsideKey is the context key that marks Response.Request when the response redirects out of the
// group of a Transport.
type outsideKey struct{ t *Transport }

// markerKey is the context key of the Transport that has set the latest such mark.
type markerKey struct{}

// namedKey is the context key, in Response.Request, of the endpoint that a redirect within the group names.
type namedKey struct{ t *Transport }

// endpointNamed returns the endpoint to which a Location from e refers, or "" if it names only the service.
func (x *exchange) endpointNamed(location string, e *failover.Endpoint, sent *url.URL, host string) string {
	u, err := sent.Parse(location)
	if err != nil {
		return ""
	}
	if u.String() == sent.String() {
		return "" // A server that is draining asks for another try, which should not come back to it.
	}
	if x.t.parsed(e).forRequest(x.req.URL).matches(u, host) {
		return e.Name
	}
	name, _ := x.t.endpointAt(u)
	return name
}

// endpointAt returns the first endpoint with the scheme and the host of u. b is nil if there is none.
func (t *Transport) endpointAt(u *url.URL) (name string, b *baseURL) {
	for _, e := range access.To(t.group).Endpoints() {
		b := t.parsed(&failover.Endpoint{URL: e.URL, Host: e.Host}).forRequest(u)
		if b.hosts(u) {
			return e.Name, b
		}
	}
	return "", nil
}

// followRedirect makes a redirected request begin at the endpoint that the redirect has named.
func (x *exchange) followRedirect() {
	from := x.req.Response.Request
	if from == nil {
		return
	}
	name, named := from.Context().Value(namedKey{x.t}).(string)
	if !named {
		return
	}
	hint := attempts.Of(x.ctx).Hint
	if hint != nil && hint.Endpoint != "" {
		return // A download has chosen where it continues.
	}
	hint = &attempts.Hint{Group: x.group, Endpoint: name, Continuation: hint.ContinuationIn(x.group)}
	x.ctx = attempts.With(x.ctx, func(t *attempts.Terms) { t.Hint = hint })
}

// leftGroup reports whether a request follows a redirect out of the group, directly or after
// others.
func (t *Transport) leftGroup(req *http.Request) bool {
	from := req.Response
	if from == nil || from.Request == nil {
		return false
	}
	if from.Request.Context().Value(outsideKey{t}) != nil {
		return true
	}
	// If a wrapper was applied twice, only the outer Transport has seen the redirect.
	outer, _ := req.Context().Value(markerKey{}).(*Transport)
	if outer == nil || outer.group.Service() != t.group.Service() {
		return false
	}
	// An outer Transport for all hosts does not decide for one that has listed this host.
	return t.only == nil || outer.only != nil
}

func (t *Transport) markOutside(req *http.Request) *http.Request {
	return req.WithContext(context.WithValue(context.WithValue(req.Context(), outsideKey{t}, true), markerKey{}, t))
}

// callerRequest returns the value for Response.Request: the caller's request. After a redirect it
// keeps the mark with which a Transport in the base has recorded that its group was left.
func (x *exchange) callerRequest(resp *http.Response) *http.Request {
	if x.req.Response != nil && resp.Request != nil {
		if t, ok := resp.Request.Context().Value(markerKey{}).(*Transport); ok {
			return t.markOutside(x.req)
		}
	}
	return x.req
}

// sendOutside sends a request that has left the group.
func (t *Transport) sendOutside(req *http.Request) (*http.Response, error) {
	x := exchange{t: t, req: req}
	out := t.markOutside(req)
	out.Header = x.header(req.Context(), false, false) // without the number of earlier attempts
	t.removeForeignHeaders(req, out)
	owner, _ := req.Response.Request.Context().Value(queryOwnerKey{t}).(*baseURL)
	if owner.hosts(req.URL) {
		out.URL = new(*req.URL)
		owner.query.addTo(out.URL)
	}
	resp, err := t.base.RoundTrip(out)
	if err != nil {
		awaitCancel(req)
	} else if resp != nil {
		delete(resp.Header, httpheader.Retry)
		delete(resp.Header, httpheader.Fault)
		delete(resp.Header, httpheader.Waited)
		delete(resp.Header, httpheader.Because)
		resp.Request = t.markOutside(req)
		if owner.hosts(req.URL) {
			t.carryQuery(resp, owner, req.URL)
		}
	}
	return resp, err
}

// translate rewrites the URLs in an endpoint's response headers so that the caller can use them.
// sent and host are the URL and the Host header of the attempt.
func (x *exchange) translate(resp *http.Response, e *failover.Endpoint, sent *url.URL, host string) {
	if l := resp.Header["Location"]; len(l) > 0 && l[0] != "" {
		location := l[0]
		var stays bool
		l[0], stays = x.translateRef(l[0], e, sent, host)
		if !stays {
			resp.Request = x.t.markOutside(x.req)
			x.t.carryQuery(resp, x.t.parsed(e).forRequest(x.req.URL), sent)
		} else if resp.StatusCode/100 == 3 && access.To(x.group).HasSeveralEndpoints() {
			ctx := context.WithValue(resp.Request.Context(), namedKey{x.t}, x.endpointNamed(location, e, sent, host))
			resp.Request = resp.Request.WithContext(ctx)
		}
	}
	if l := resp.Header["Content-Location"]; len(l) > 0 && l[0] != "" {
		l[0], _ = x.translateRef(l[0], e, sent, host)
	}
	for i, l := range resp.Header["Link"] {
		resp.Header["Link"][i] = x.translateLinks(l, e, sent, host)
	}
	if e.URL != "" {
		for i, cookie := range resp.Header["Set-Cookie"] {
			resp.Header["Set-Cookie"][i] = x.t.parsed(e).translateCookie(cookie, x.req.URL.Hostname(), x.callerUsesPlainHTTP())
		}
	}
}

// translateLinks returns a Link header (RFC 8288) with its references translated. These are the
// parts between angle brackets that are not in quotes.
func (x *exchange) translateLinks(l string, e *failover.Endpoint, sent *url.URL, host string) string {
	var b strings.Builder
	quoted, last := false, strings.LastIndexByte(l, '>') // avoids repeated scans past the last '>'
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
		ref, _ := x.translateRef(l[i+1:i+end], e, sent, host)
		b.WriteString("<" + ref + ">")
		i += end
	}
	return b.String()
}

// callerUsesPlainHTTP reports whether the caller stores cookies under an http URL, so that its
// client would not send back cookies marked Secure. It is false for a server that forwards a
// client's request, as a reverse proxy does, because that server also forwards the cookies and must
// keep the mark.
func (x *exchange) callerUsesPlainHTTP() bool {
	return x.req.URL.Scheme == "http" && x.req.Context().Value(http.ServerContextKey) == nil
}

// translateCookie rewrites a Set-Cookie header for the caller, which uses a different host and a
// path without the endpoint's prefix. It changes only the attributes Path and Domain, and removes
// Secure if the caller uses http and the endpoint https.
func (b *baseURL) translateCookie(header, caller string, plainHTTP bool) string {
	parts := strings.Split(header, ";")
	kept := parts[:1]
	for _, part := range parts[1:] {
		name, value, _ := strings.Cut(part, "=")
		value = strings.TrimSpace(value)
		switch strings.ToLower(strings.TrimSpace(name)) {
		case "secure":
			if plainHTTP && b.scheme == "https" {
				continue
			}
		case "path":
			if path, below := cutPathPrefix(value, b.prefix); below && b.prefix != "" {
				part = " Path=" + cmp.Or(path, "/")
			}
		case "domain": // a client rejects cookies for a host other than the one it requested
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

// translateRef rewrites an endpoint's URL reference for the caller, and reports whether it leads to
// the group.
func (x *exchange) translateRef(ref string, e *failover.Endpoint, sent *url.URL, host string) (string, bool) {
	ref, stays := x.translatePath(ref, e, sent, host)
	if stays || x.t.namesEndpoint(ref) {
		ref = x.t.parsed(e).query.removeFromRef(ref)
	}
	return ref, stays
}

// namesEndpoint reports whether ref has the host name of one of the group's endpoints. It ignores the scheme
// and the port, because a server behind a TLS proxy gets those wrong.
func (t *Transport) namesEndpoint(ref string) bool {
	u, err := url.Parse(ref)
	if err != nil {
		return false
	}
	for _, e := range access.To(t.group).Endpoints() {
		b := t.parsed(&failover.Endpoint{URL: e.URL, Host: e.Host}).forRequest(u)
		if b == nil {
			continue
		}
		for _, host := range []string{b.host, b.name, b.header} {
			if strings.EqualFold(u.Hostname(), (&url.URL{Host: host}).Hostname()) {
				return true
			}
		}
	}
	return false
}

// translatePath is translateRef without regard to the query.
func (x *exchange) translatePath(ref string, e *failover.Endpoint, sent *url.URL, host string) (string, bool) {
	u, err := url.Parse(ref)
	if err != nil {
		return ref, true // the http.Client reports the error
	}
	relative := u.Scheme == ""
	hostless := relative && u.Host == ""
	u = sent.ResolveReference(u)
	if e.URL == "" { // requests to this endpoint keep their own URL
		return ref, x.t.perHost || sameHost(u, x.req.URL.Scheme, x.req.URL.Host)
	}
	b := x.t.parsed(e).forRequest(x.req.URL)
	atCallerOrigin := u.Scheme == x.req.URL.Scheme && sameHost(u, u.Scheme, x.req.URL.Host)
	resolvesToCaller := hostless || !relative && atCallerOrigin
	switch {
	case b.matches(u, host):
		path, below := strings.CutPrefix(u.EscapedPath(), b.escaped)
		switch {
		case b.escaped == "" && resolvesToCaller: // Neither the host nor the path has to change.
			return ref, true
		case below && (b.escaped == "" || strings.HasPrefix(path, "/")):
			return x.reference(cmp.Or(path, "/"), u, relative || x.hasCallerHost(u)), true
		case below && path == "" && b.slash == "":
			return x.reference("", u, relative || x.hasCallerHost(u)), true
		}
		u.Scheme, u.Host = b.scheme, b.name
	case atCallerOrigin:
		return ref, true // the endpoint has used the caller's own host
	case !relative:
		// Resolving would turn "http:/.//other", which has no host, into "http://other".
		return ref, false
	}
	return u.String(), false
}

// hasCallerHost reports whether a URL has the Host that the caller has set.
func (x *exchange) hasCallerHost(u *url.URL) bool {
	return x.req.Host != "" && x.req.Host != x.req.URL.Host && sameHost(u, u.Scheme, x.req.Host)
}

// reference returns a reference under the caller's URL, with this path and the query and fragment
// of u.
func (x *exchange) reference(path string, u *url.URL, relative bool) string {
	if !relative {
		path = x.req.URL.Scheme + "://" + x.req.URL.Host + path
	} else if path == "" || strings.HasPrefix(path, "//") {
		// Without a host it would mean the current path, or be parsed as a host.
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

// matches reports whether a URL refers to the endpoint: by its address, its name, or the Host
// header that it received. An http URL may refer to an https endpoint. A server behind a proxy that
// terminates TLS may believe that it serves http, and following its URL literally would only lose
// the encryption.
func (b *baseURL) matches(u *url.URL, host string) bool {
	if u.User != nil {
		return false
	}
	downgraded := u.Scheme == "http" && b.scheme == "https"
	if u.Scheme != b.scheme && !downgraded {
		return false
	}
	return sameHost(u, b.scheme, b.host) || sameHost(u, b.scheme, b.name) || sameHost(u, b.scheme, host)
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
