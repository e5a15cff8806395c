package failoverhttp

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// endpointQuery is the raw query of an endpoint's URL. It may hold a key, so no other server may get it.
// Its methods keep the order and the escaping of all other parameters.
type endpointQuery string

// addTo adds the parameters to u, in place of those with the same names.
func (q endpointQuery) addTo(u *url.URL) {
	if q == "" {
		return
	}
	rest := q.filter(u.RawQuery, func(a, b parameter) bool { return a.name == b.name })
	u.RawQuery = strings.TrimSuffix(string(q)+"&"+rest, "&")
}

// removeFrom returns a raw query without the parameters that have the same names and values.
func (q endpointQuery) removeFrom(raw string) string {
	if q == "" {
		return raw
	}
	return q.filter(raw, func(a, b parameter) bool { return a == b })
}

// removeFromRef is removeFrom for a URL reference, in which a server may have repeated its query.
func (q endpointQuery) removeFromRef(ref string) string {
	if q == "" {
		return ref
	}
	u, err := url.Parse(ref)
	if err != nil || u.RawQuery == "" {
		return ref
	}
	u.RawQuery = q.removeFrom(u.RawQuery)
	u.ForceQuery = u.Path == "" // An empty reference would keep the query of the request.
	return u.String()
}

// filter returns a raw query without the parameters that match one of q.
func (q endpointQuery) filter(raw string, match func(a, b parameter) bool) string {
	kept := strings.Split(raw, "&")
	for pair := range strings.SplitSeq(string(q), "&") {
		own := parseParameter(pair)
		kept = slices.DeleteFunc(kept, func(other string) bool { return match(own, parseParameter(other)) })
	}
	return strings.Join(kept, "&")
}

type parameter struct{ name, value string }

func parseParameter(pair string) parameter {
	unescape := func(s string) string {
		if plain, err := url.QueryUnescape(s); err == nil {
			return plain
		}
		return s
	}
	name, value, _ := strings.Cut(pair, "=")
	return parameter{unescape(name), unescape(value)}
}

// queryOwnerKey is the context key, in Response.Request, of the endpoint whose query a request gets that
// was redirected out of the group.
type queryOwnerKey struct{ t *Transport }

// carryQuery handles a redirect from an endpoint's host that leaves the group, but leads to such a host
// again. The query travels beside the Location, which the http.Client puts into errors and the Referer.
func (t *Transport) carryQuery(resp *http.Response, from *baseURL, sent *url.URL) {
	location := resp.Header.Get("Location")
	u, err := sent.Parse(location)
	if location == "" || err != nil {
		return
	}
	if from.isDowngrade(u) {
		u.Scheme, u.Host = from.scheme, from.name
		location = u.String()
	}
	if from.hosts(u) || t.namesEndpoint(u.String()) {
		resp.Header.Set("Location", from.query.removeFromRef(location))
	}
	to := from
	if !from.hosts(u) {
		_, to = t.endpointAt(u)
	}
	if to == nil {
		return
	}
	resp.Request = resp.Request.WithContext(context.WithValue(resp.Request.Context(), queryOwnerKey{t}, to))
}

// isDowngrade reports whether u would take the query of b, which may be nil, to its host under another scheme.
// A server behind a TLS proxy issues such redirects.
func (b *baseURL) isDowngrade(u *url.URL) bool {
	if b == nil || b.query == "" {
		return false
	}
	return u.Scheme != b.scheme && b.matches(u, b.header)
}

// hosts reports whether u has the scheme and the host of b, which may be nil.
func (b *baseURL) hosts(u *url.URL) bool {
	return b != nil && u.Scheme == b.scheme && b.matches(u, b.header)
}
