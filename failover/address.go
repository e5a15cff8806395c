package failover

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/address"
)

// This file checks the address of an endpoint.

// checkURL rejects addresses that are clearly mistyped. It accepts unknown schemes and strings that
// are not URLs, because the function given to Do may understand them. The HTTP and gRPC transports
// apply their own, stricter rules when they are created.
func checkURL(s string) error {
	if strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return errors.New("contains a space or a control character")
	}
	if !strings.Contains(s, "://") {
		return checkWithoutScheme(s)
	}
	u, err := address.ParseURL(s)
	if err != nil {
		return err
	}
	switch {
	case u.Scheme == "":
		return errors.New("has no scheme")
	case isHTTP(u.Scheme) && u.Host == "":
		return errors.New("has no host")
	case isMistypedHTTP(u.Scheme):
		return fmt.Errorf("has the scheme %q, which seems to be a misspelling of http or https", u.Scheme)
	case isHTTP(u.Scheme), isIPOrLocalhost(u.Hostname()), strings.Contains(u.Hostname(), "."):
		return checkPort(u.Port()) // Other URLs, such as vsock://3:80800, need not have a TCP port.
	}
	return nil
}

// checkWithoutScheme checks an address that does not contain "://".
func checkWithoutScheme(s string) error {
	if !strings.ContainsAny(s, ":/") {
		return nil // It has neither a scheme nor a port.
	}
	for _, separator := range []string{":/", `:\`, "//"} {
		if scheme, _, ok := strings.Cut(strings.ToLower(s), separator); ok && (isHTTP(scheme) || isMistypedHTTP(scheme)) {
			return errors.New("must begin with http:// or https://, with a colon and two slashes")
		}
	}
	authority, _, _ := strings.Cut(s, "/")
	if host, port, err := net.SplitHostPort(authority); err == nil && isIPOrLocalhost(host) {
		return checkPort(port) // Other addresses, such as shard:100000, may be opaque.
	}
	return nil
}

func checkPort(port string) error {
	if _, err := strconv.ParseUint(port, 10, 16); errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("has the port %s; the highest port is 65535", port)
	}
	return nil
}

func isHTTP(scheme string) bool { return scheme == "http" || scheme == "https" }

func isIPOrLocalhost(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil || strings.EqualFold(host, "localhost")
}

// isMistypedHTTP reports whether a scheme is http or https with one letter left out or doubled, or
// with two adjacent letters swapped. Schemes with other letters, such as httpu, may be deliberate.
func isMistypedHTTP(scheme string) bool {
	return slices.Contains([]string{
		"ttp", "htp", "htt", "hhttp", "htttp", "httpp", "thtp", "htpt", "htpp",
		"ttps", "htps", "htts", "hhttps", "htttps", "httpps", "httpss", "thtps", "htpts", "httsp", "htpps",
	}, scheme)
}
