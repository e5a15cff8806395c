package failoverhttp

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/address"
)

// origin is the host and port in a request's URL. The name is in lower case, without a trailing
// dot.
type origin struct {
	name string
	port string // empty only in a pattern, which then matches every port
}

// originOf returns the server to which a request for u goes, and false if u is not an HTTP URL.
func originOf(u *url.URL) (origin, bool) {
	if u == nil || u.Host == "" {
		return origin{}, false
	}
	o := origin{name: canonicalName(u.Hostname()), port: u.Port()}
	switch {
	case u.Scheme != "http" && u.Scheme != "https":
		return origin{}, false
	case o.port != "":
	case u.Scheme == "https":
		o.port = "443"
	default:
		o.port = "80"
	}
	return o, true
}

func canonicalName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// parseHostPattern reads a host name or address with an optional port, such as api.example.com or
// [::1]:8080.
func parseHostPattern(pattern string) (origin, error) {
	u, err := url.Parse("//" + pattern)
	onlyHost := err == nil && u.Host == pattern && u.Hostname() != ""
	unbracketedIPv6 := strings.Count(pattern, ":") > 1 && pattern[0] != '['
	if !onlyHost || unbracketedIPv6 || strings.Contains(pattern, "*") {
		return origin{}, fmt.Errorf("%q is not a host; write a name with an optional port, such as api.example.com or api.example.com:8443", address.Quote(pattern))
	}
	if _, err := strconv.ParseUint(u.Port(), 10, 16); err != nil && u.Port() != "" {
		return origin{}, fmt.Errorf("the port of %q is above 65535", pattern)
	}
	return origin{name: canonicalName(u.Hostname()), port: u.Port()}, nil
}

// String returns the host, with its port unless that is the default of https or the origin is a
// pattern without one.
func (o origin) String() string {
	name := o.name
	if strings.Contains(name, ":") {
		name = "[" + name + "]"
	}
	if o.port == "" || o.port == "443" {
		return name
	}
	return name + ":" + o.port
}

// lookUp returns the value of the most specific pattern that matches a server.
func lookUp[V any](patterns map[origin]V, o origin) (v V, ok bool) {
	if v, ok = patterns[o]; !ok {
		v, ok = patterns[origin{name: o.name}]
	}
	return v, ok
}

// Only limits the Transport to requests for the given hosts, and returns it. Other requests go to
// the base as they are, without retries.
//
// Without Only or AllHosts, the Transport serves the name of the group's service and the hosts of its
// current and former endpoints, with their ports or without one. Any other request fails. If no endpoint has a
// URL, it serves every request, because each goes to its own host.
//
// A host is the name in the URLs of your requests. Without a port it matches every port. Call Only
// before the first request. It panics if a host is malformed, or if there is none.
func (t *Transport) Only(hosts ...string) *Transport {
	if len(hosts) == 0 {
		panic("failoverhttp: Only needs at least one host")
	}
	t.only = map[origin]bool{}
	for _, host := range hosts {
		o, err := parseHostPattern(host)
		if err != nil {
			panic("failoverhttp: Only: " + err.Error())
		}
		t.only[o] = true
	}
	return t
}

// serves reports whether Only leaves a request for u to the Transport.
func (t *Transport) serves(u *url.URL) bool {
	if t.only == nil {
		return true
	}
	o, _ := originOf(u)
	is, _ := lookUp(t.only, o)
	return is
}

// AllHosts makes the Transport send every request to the group, together with its credentials and
// whatever host it names, and returns the Transport. It is for reverse proxies, and for clients that
// call nothing else. Call it before the first request. Only takes precedence over it.
func (t *Transport) AllHosts() *Transport {
	t.allHosts = true
	return t
}

// checkHost returns an error if a request for u would reach the endpoints, although neither the program
// nor its host says that it is meant for them. Passing it to the base would be no safer, because the
// host may be a placeholder that happens to resolve.
func (t *Transport) checkHost(u *url.URL) error {
	if t.only != nil || t.allHosts || t.perHost {
		return nil
	}
	if u == nil || u.Host == "" {
		return nil // The request names no other server.
	}
	if access.To(t.group).IsNamedBy(u.Host) {
		return nil
	}
	return &attempts.UnsentError{Err: fmt.Errorf("failoverhttp: the host %q is neither the service %q nor one of its endpoints; "+
		"call Transport.Only with the hosts that the group serves, or AllHosts if it serves all", u.Host, t.group.Service())}
}
