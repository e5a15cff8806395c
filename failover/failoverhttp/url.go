package failoverhttp

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/problems"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/address"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// This file parses and validates the URLs of endpoints, and joins them with those of requests.

// baseURL is an endpoint's URL, parsed once. What has been learned about the endpoint lasts until
// Transport.urls is cleared, which happens when it has maxURLs entries.
type baseURL struct {
	scheme, host string
	endpointHost string // the endpoint's Host
	header       string // the Host header: the endpoint's Host, or host
	// The host in URLs that the endpoint returns: header, plus the port if missing.
	name            string
	prefix, escaped string // the path without a trailing slash, decoded and escaped
	slash           string // the trailing slash, if there is one
	query           endpointQuery
	addr            string      // host and port, as net/http reports them to httptrace
	direct          atomic.Bool // a response has come from addr directly, and not through a proxy
	domain          string      // see domainOf
	problem         string      // why the URL is unusable, if it is

	secure *baseURL // the https variant, if the endpoint's URL has no scheme

	health connHealth
}

// forRequest returns the base URL for a request to u. An endpoint without a scheme never downgrades
// an https request to http.
func (b *baseURL) forRequest(u *url.URL) *baseURL {
	if b.secure != nil && u != nil && strings.EqualFold(u.Scheme, "https") {
		return b.secure
	}
	return b
}

// maxURLs limits how many parsed URLs are kept, since the endpoints of a group may keep changing.
const maxURLs = 8 * failover.MaxEndpoints

// putBounded adds an entry to a map, and first clears the map if it has maxURLs keys.
func putBounded[V any](all map[string]V, key string, v V) {
	if len(all) >= maxURLs {
		clear(all)
	}
	all[key] = v
}

// parsed returns the parsed URL of an endpoint from a cache. Endpoints with the same URL can differ
// only by Host, which is rare.
func (t *Transport) parsed(e *failover.Endpoint) *baseURL {
	if e.URL == "" && e.Host == "" { // Each host of a PerHost has such an endpoint, and needs no map for it.
		if t.withoutURL.Load() == nil {
			t.withoutURL.CompareAndSwap(nil, newBaseURL(e))
		}
		return t.withoutURL.Load()
	}
	same := t.urls.All()[e.URL]
	for _, b := range same {
		if b.endpointHost == e.Host {
			return b
		}
	}
	b := newBaseURL(e)
	if len(same) == failover.MaxEndpoints {
		same = nil
	}
	// A concurrent addition may be lost, and is then parsed again.
	t.urls.Update(func(all map[string][]*baseURL) { putBounded(all, e.URL, append(slices.Clip(same), b)) })
	return b
}

func newBaseURL(e *failover.Endpoint) *baseURL {
	b := parseBase(e.URL)
	for b := b; b != nil; b = b.secure {
		if e.Host != "" {
			b.setHost(e.Host)
		}
		b.domain = domainOf(b.hostname())
		b.health.reset(clock.Now())
	}
	return b
}

// parseBase parses an endpoint's URL. If that is unusable, the result has only a problem.
func parseBase(raw string) *baseURL {
	if isHost(raw) {
		secure := parseBase("https://" + raw)
		if strings.HasSuffix(secure.host, ":443") {
			return secure
		}
		b := parseBase("http://" + raw)
		b.secure = secure
		return b
	}
	if scheme, _, _ := strings.Cut(strings.ToLower(raw), ":"); scheme != "http" && scheme != "https" {
		return &baseURL{problem: "does not begin with http:// or https://"}
	}
	u, err := url.Parse(raw)
	switch {
	case err != nil:
		return &baseURL{problem: "cannot be parsed"}
	case u.Hostname() == "":
		return &baseURL{problem: "has no host"}
	case isPortTooHigh(u.Port()):
		return &baseURL{problem: "has a port above 65535"}
	case u.User != nil:
		return &baseURL{problem: "contains a user name, which would not be sent; remove it, and set the Authorization header of the requests"}
	case strings.Contains(u.RawQuery, " "):
		return &baseURL{problem: "has a space in its query; write %20 instead"}
	case u.Fragment != "":
		return &baseURL{problem: "has a fragment, which a base URL cannot have"}
	}
	b := &baseURL{scheme: u.Scheme, host: u.Host, header: u.Host, name: u.Host, prefix: u.Path, escaped: u.EscapedPath(), query: endpointQuery(u.RawQuery)}
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	b.addr = net.JoinHostPort(u.Hostname(), port)
	if s, ok := strings.CutSuffix(b.escaped, "/"); ok {
		b.prefix = b.prefix[:len(b.prefix)-1]
		b.escaped = s
		b.slash = "/"
	}
	return b
}

// isHost reports whether an endpoint's URL begins with a host, with or without a port, as in
// payments:8080/v1.
func isHost(raw string) bool {
	host, _, _ := strings.Cut(raw, "/")
	host, _, _ = strings.Cut(host, "?")
	if !strings.Contains(host, ":") {
		return host != ""
	}
	name, port, err := net.SplitHostPort(host)
	if err != nil || name == "" {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil || isPortTooHigh(port) // parseBase reports a port that is too high.
}

func isPortTooHigh(port string) bool {
	_, err := strconv.ParseUint(port, 10, 16)
	return errors.Is(err, strconv.ErrRange)
}

// setHost sets the name that requests use for the endpoint; see failover.Endpoint.Host.
func (b *baseURL) setHost(host string) {
	b.endpointHost = host
	b.header = host
	b.name = withPortOf(host, b.host)
}

// withPortOf adds the port of another host to one that has none.
func withPortOf(host, other string) string {
	if port := (&url.URL{Host: other}).Port(); port != "" && (&url.URL{Host: host}).Port() == "" {
		return host + ":" + port
	}
	return host
}

func (b *baseURL) hostname() string { return (&url.URL{Host: b.name}).Hostname() }

// target returns the URL and the Host header for sending a request to an endpoint whose URL is b.
// It may store the URL in storage, which saves an allocation.
func (t *Transport) target(r *http.Request, e *failover.Endpoint, b *baseURL, storage *url.URL) (*url.URL, string, error) {
	switch {
	case r.URL == nil:
		return nil, "", errors.New("failoverhttp: request has no URL")
	case e.URL == "":
		return r.URL, r.Host, nil
	}
	b = b.forRequest(r.URL)
	if b.problem != "" {
		return nil, "", t.urlError(e.Name, e.URL, b.problem)
	}
	host := r.Host
	if host == "" {
		host = r.URL.Host
	}
	if !t.PreserveHost && host == r.URL.Host {
		host = b.header
	}
	u := t.urlAt(b, r.URL, storage)
	b.query.addTo(u)
	return u, host, nil
}

// join sets u to the URL at the endpoint for a request to from, and returns u. It does not clean
// the path, and keeps it escaped as it was.
func (b *baseURL) join(from, u *url.URL) *url.URL {
	*u = *from
	u.Scheme, u.Host = b.scheme, b.host
	if rest, ok := strings.CutPrefix(u.Opaque, "//"); ok {
		_, path, _ := strings.Cut(rest, "/")
		u.Opaque = "//" + b.host + b.escaped + "/" + path
		return u
	}
	if u.Opaque != "" || u.Path == "*" {
		return u // There is no path that could take a prefix.
	}
	if b.escaped == "" {
		return u
	}
	slash := ""
	switch {
	case u.Path == "": // the request is for the endpoint's URL itself
		slash = b.slash
	case u.Path[0] != '/':
		slash = "/"
	}
	if b.prefix != b.escaped || u.RawPath != "" {
		u.RawPath = b.escaped + slash + from.EscapedPath()
	}
	u.Path = b.prefix + slash + u.Path
	return u
}

// cutPathPrefix is strings.CutPrefix for whole path segments: /v1 is no prefix of /v10.
func cutPathPrefix(path, prefix string) (rest string, found bool) {
	rest, found = strings.CutPrefix(path, prefix)
	return rest, found && (rest == "" || rest[0] == '/')
}

// Validate returns an error that lists the current endpoints whose URLs cannot be used for HTTP, as
// failover.Config.Validate does. failover.New accepts them, because a group may serve any protocol.
// NewTransport only logs this error; call Validate to make a program fail at start-up instead.
func (t *Transport) Validate() error {
	var faults problems.List
	for _, e := range access.To(t.group).Endpoints() {
		faults.Add(t.checkEndpoint(e))
	}
	return faults.Err()
}

// checkEndpoint implements startup.Check.
func (t *Transport) checkEndpoint(e startup.Endpoint) error {
	if e.URL == "" {
		return nil
	}
	b := parseBase(e.URL)
	if b.problem != "" {
		return t.urlError(e.Name, e.URL, b.problem)
	}
	if err := startup.CheckHost(b.hostname()); err != nil {
		return t.urlError(e.Name, e.URL, err.Error())
	}
	for _, second := range []string{";http://", ";https://", ",http://", ",https://"} {
		if strings.Contains(b.escaped, second) {
			return t.urlError(e.Name, e.URL, "is a list; give each endpoint one address")
		}
	}
	return nil
}

// urlError describes why the URL of an endpoint cannot be used.
func (t *Transport) urlError(endpoint, url, problem string) error {
	service := t.group.Service()
	return fmt.Errorf("failoverhttp: endpoint %q of service %q: URL %q %s", publicname.Of(service, endpoint), service, address.Quote(url), problem)
}
