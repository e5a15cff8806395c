package failovergrpc

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/address"
)

// open returns an idle connection for an endpoint, or a *TargetError.
func (ls *links) open(p linkKey, opts []grpc.DialOption) (*grpc.ClientConn, error) {
	if p.target == "" {
		return nil, &TargetError{ls.service, p.name, p.target, errNoTarget}
	}
	if u, err := url.Parse(p.target); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
		return nil, &TargetError{ls.service, p.name, address.WithoutPassword(p.target), errHTTP}
	}
	cc, err := p.dial(opts)
	if err != nil {
		return nil, &TargetError{ls.service, p.name, p.target, err}
	}
	if err := checkTarget(cc); err != nil {
		_ = cc.Close()
		return nil, &TargetError{ls.service, p.name, address.WithoutPassword(p.target), err}
	}
	return cc, nil
}

// checkEndpoint implements startup.Check.
func (ls *links) checkEndpoint(e startup.Endpoint) error {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.closed {
		return nil
	}
	cc, err := ls.open(linkKey{e.Name, e.URL, e.Host}, ls.opts)
	if err != nil {
		return err
	}
	return cc.Close()
}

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
	host, port, _ := net.SplitHostPort(name) // The port is optional, and may be the name of a service.
	if _, err := strconv.ParseUint(port, 10, 16); errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("the port is %s; the highest port is 65535", port)
	}
	if err := startup.CheckHost(cmp.Or(host, strings.Trim(name, "[]"))); err != nil {
		return fmt.Errorf("the target %w", err)
	}
	return nil
}
