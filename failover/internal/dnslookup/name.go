// Package dnslookup implements service discovery by A, AAAA and SRV records. It parses URLs such as
// dns+https://payments.shop.svc:8443/v1 and returns one URL for each server behind the name.
package dnslookup

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/address"
)

// Server is one way to reach a service.
type Server struct {
	Name string // the address and port; for Name.Direct, the host name and port
	URL  string
	Host string // the name for the Host header and TLS

	Priority int     // 0 is the nearest
	Weight   float64 // relative to servers of the same priority; 1 is the average
}

// Name is a URL that stands for the servers behind a DNS name.
type Name struct {
	Direct Server // the name itself, as a client without discovery would dial it

	// Literal says that the URL has an IP address in place of a name. There is nothing to look up,
	// and Direct is the only server.
	Literal bool

	// NeedsSRV says that Direct cannot be dialled, because the URL has no port and only the SRV
	// records do.
	NeedsSRV bool

	// OtherFamily says that the last result has addresses of an IP family that has not been tried.
	OtherFamily bool

	absolute string   // the name to look up
	srv      bool     // whether its SRV records are looked up, which have the port
	url      *url.URL // template for the servers' URLs; nil for a target such as host:port
	port     uint16

	family  family
	avoid   family                  // the family in which no server could be reached
	targets map[string]cachedTarget // the addresses of the targets of SRV records

	began       time.Time // when Find was first called
	strictOK    bool      // a strict lookup has succeeded
	usedLenient bool      // Find has returned a lenient result
}

// IsName reports whether s begins like the URL of a Name.
func IsName(s string) bool {
	_, _, ok := cut(s)
	return ok
}

// NeedsSRV reports whether s is the URL of a Name with NeedsSRV set.
func NeedsSRV(s string) bool {
	n, err := Parse(s)
	return err == nil && n.NeedsSRV
}

// cut removes the prefix of a Name.
func cut(s string) (rest string, srv, ok bool) {
	for _, prefix := range []string{"dns+", "dnssrv+"} {
		if len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix) {
			return s[len(prefix):], prefix == "dnssrv+", true
		}
	}
	return s, false, false
}

var defaultPorts = map[string]uint16{"http": 80, "https": 443, "": 443} // without a scheme it is a gRPC target

var errNoName = errors.New("does not begin with dns+ or dnssrv+")

// Parse parses the URL of a Name:
//
//	dns+http://name:port/path   A and AAAA records; also https, or any other scheme
//	dns+name:port               the same for gRPC; also dns+dns:///name:port
//	dnssrv+http://name/path     SRV records
//	dnssrv+name                 the same for gRPC
//
// The port may be left out for http (80), https and gRPC (443). SRV records have it; there a port
// in the URL is for the name itself.
func Parse(s string) (*Name, error) {
	rest, srv, ok := cut(s)
	if !ok {
		return nil, errNoName
	}
	n := &Name{srv: srv}
	host, port := rest, ""
	if strings.Contains(rest, "://") {
		u, err := address.ParseURL(rest)
		if err != nil {
			return nil, err
		}
		if u.Scheme == "dns" {
			if u.Host != "" {
				return nil, errors.New("names a DNS server, which only Config.DNS can do; write dns+dns:///name:port")
			}
			host = strings.TrimPrefix(u.Path, "/")
		} else {
			n.url = u
			host = u.Host
		}
	}
	if n.url != nil {
		host, port = n.url.Hostname(), n.url.Port()
	} else if h, p, err := net.SplitHostPort(host); err == nil {
		host, port = h, p
	} else {
		host = strings.Trim(host, "[]")
	}
	if strings.ContainsAny(port, "@/?") { // The error about the port would quote a password or a key.
		return nil, errors.New("has a login, a path or a query, which needs a scheme such as https:// before it")
	}
	if err := n.setPort(port); err != nil {
		return nil, err
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if srv {
			return nil, errors.New("has an IP address, which has no SRV records; use a name")
		}
		n.Literal = true
		n.Direct = n.server(netip.AddrPortFrom(ip.Unmap(), n.port))
		return n, nil
	}
	if err := checkHost(host); err != nil {
		return nil, err
	}
	n.absolute = strings.ToLower(host)
	n.Direct = n.direct(port)
	n.NeedsSRV = srv && port == ""
	return n, nil
}

func (n *Name) setPort(port string) error {
	if port == "" {
		scheme := ""
		if n.url != nil {
			scheme = n.url.Scheme
		}
		var ok bool
		if n.port, ok = defaultPorts[scheme]; !ok && !n.srv {
			return errors.New("has no port")
		}
		return nil
	}
	p, err := strconv.ParseUint(port, 10, 16)
	if err != nil || p == 0 {
		return fmt.Errorf("has the port %q; it must be a number from 1 to 65535", port)
	}
	n.port = uint16(p)
	return nil
}

// direct returns the server that dials the name itself. It strips the leading labels with an
// underscore from an SRV name such as _http._tcp.payments.shop.svc, which has no address. port is
// used as written, since a client without discovery would send it that way in the Host header.
func (n *Name) direct(port string) Server {
	at := n.absolute
	for n.srv && strings.HasPrefix(at, "_") {
		_, rest, ok := strings.Cut(at, ".")
		if !ok {
			break
		}
		at = rest
	}
	with := func(host string) string {
		if port != "" {
			return net.JoinHostPort(host, port)
		}
		return host
	}
	host := with(strings.TrimSuffix(at, "."))
	return Server{Name: host, URL: n.withHost(with(at)), Host: host, Weight: 1}
}

// server returns the server at an address.
func (n *Name) server(at netip.AddrPort) Server {
	s := Server{Name: at.String(), URL: n.withHost(at.String()), Host: n.Direct.Host, Weight: 1}
	if n.Literal {
		s.Host = "" // the URL has the same host
	}
	return s
}

// withHost returns the URL with another host.
func (n *Name) withHost(host string) string {
	if n.url == nil {
		return host
	}
	u := *n.url
	u.Host = host
	return u.String()
}

func checkHost(host string) error {
	switch {
	case strings.Trim(host, ".") == "":
		return errors.New("has no name")
	case len(host) > 254:
		return errors.New("has a host name of over 254 bytes")
	case strings.ContainsFunc(host, func(r rune) bool { return r >= 0x7f }):
		return errors.New("has a name with characters beyond ASCII; replace pasted ones such as a long dash, and write letters as DNS has them, with xn--")
	case strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || strings.ContainsRune("/:+[]%@,?#", r) }):
		return errors.New("has a name with a space, a control character or one of /:+[]%@,?#; a URL with a path needs http:// or https:// before the name")
	}
	return nil
}
