package failovergrpc

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"google.golang.org/grpc"
)

// checkTarget returns an error if gRPC will look up the connection's target in DNS, and that cannot
// succeed. gRPC itself reports this only to calls. It takes a target with an unknown scheme for a
// DNS name. Other resolvers define their own syntax, so their targets are not checked.
func checkTarget(cc *grpc.ClientConn) error {
	u, err := url.Parse(cc.CanonicalTarget())
	if err != nil || u.Scheme != "dns" {
		return nil //nolint:nilerr // gRPC has accepted the target.
	}
	name := strings.TrimPrefix(u.Path, "/")
	if scheme, _, ok := strings.Cut(name, ":/"); ok {
		return fmt.Errorf("gRPC has no resolver for the scheme %q; use host:port or dns:///host:port, or register a resolver", scheme)
	}
	if name == "" {
		return errors.New("the target has no host; use host:port or dns:///host:port, with three slashes")
	}
	_, port, _ := net.SplitHostPort(name) // The port is optional, and may be the name of a service.
	if _, err := strconv.ParseUint(port, 10, 16); errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("the port is %s; the highest port is 65535", port)
	}
	return nil
}
