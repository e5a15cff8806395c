package failover

import (
	"cmp"
	"hash/fnv"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"sync"
)

// This file identifies the server behind an endpoint to the other members of a cluster.

// serverHash returns a hash of the host and port in the endpoint's URL, so that members notice when
// they call different servers under one name. It returns 0 if the server is unknown: the URL has no
// host, or names this machine, where a proxy may forward anywhere.
func (e Endpoint) serverHash() uint16 { return serverOf(e.URL, namespace()) }

// namespace is the Kubernetes namespace of this process; "" elsewhere.
var namespace = sync.OnceValue(func() string {
	text, _ := os.ReadFile("/etc/resolv.conf") // without this file, the process is not in Kubernetes
	return namespaceOf(string(text))
})

// namespaceOf finds the namespace in a resolv.conf. Kubernetes sets the search domains
// NAMESPACE.svc.DOMAIN, svc.DOMAIN and DOMAIN.
func namespaceOf(resolvConf string) string {
	for line := range strings.Lines(resolvConf) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "search" {
			if name, rest, _ := strings.Cut(f[1], "."); strings.HasPrefix(rest, "svc.") {
				return name
			}
		}
	}
	return ""
}

// serverOf implements serverHash for a process in the given Kubernetes namespace, if any. There, a
// name without a dot refers to a service in the same namespace, so staging and production may use
// the same URL for different servers.
func serverOf(target, namespace string) uint16 {
	host, port := hostOf(target)
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	ip := net.ParseIP(host)
	thisMachine := host == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
	if host == "" || thisMachine {
		return 0
	}
	if namespace != "" && ip == nil && !strings.Contains(host, ".") {
		host += "." + strings.ToLower(namespace)
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(net.JoinHostPort(host, port)))
	sum := h.Sum32()
	return max(uint16(sum>>16)^uint16(sum), 1)
}

// hostOf returns the host and port of a URL, or of a gRPC target such as host:port or
// dns:///host:port.
func hostOf(target string) (host, port string) {
	u, err := url.Parse(target)
	if err != nil || u.Host == "" {
		if _, rest, ok := strings.Cut(target, ":///"); ok {
			target = rest
		}
		host, port, _ = net.SplitHostPort(target)
		return host, port
	}
	if port = u.Port(); port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return u.Hostname(), port
}

// checkAddress identifies the endpoint's server among the members that share health checks. The
// 16 bits of serverHash are too few for that, and earlier releases compare this text.
func (e Endpoint) checkAddress(namespace string) string {
	address := e.URL + " " + e.Host
	host := dialedHost(e.URL)
	isShortName := host != "" && !strings.ContainsAny(host, ".:")
	if isShortName && namespace != "" {
		return address + " " + namespace
	}
	return address
}

// isLocal reports whether the endpoint's address means a different server on each machine.
func (e Endpoint) isLocal() bool {
	host := dialedHost(cmp.Or(e.URL, e.Name))
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || ip.IsUnspecified() || ip.IsLinkLocalUnicast()
	}
	switch host {
	case "", "localhost", "localhost.localdomain", "host.docker.internal", "host.containers.internal":
		return true
	}
	return strings.HasSuffix(host, ".localhost")
}

// dialedHost returns the host of a URL or a gRPC target in lower case, or "" for a socket file or a
// bare port. It accepts more forms than hostOf, whose results all releases must agree on.
func dialedHost(target string) string {
	target = strings.ToLower(target)
	scheme, rest, _ := strings.Cut(target, ":")
	switch {
	case scheme == "unix" || scheme == "unix-abstract":
		return ""
	case scheme == "dns" || scheme == "passthrough" || strings.HasPrefix(rest, "///"):
		target = rest[strings.LastIndex(rest, "/")+1:]
	case strings.HasPrefix(rest, "//"):
		target = rest[len("//"):]
	}
	u, err := url.Parse("//" + target)
	if err != nil {
		return target // Only the program knows what it means.
	}
	return strings.TrimSuffix(u.Hostname(), ".")
}
