package labels

import (
	"strings"
	"sync"
)

// called has what DNS calls the hosts and pods at some addresses.
var called struct {
	sync.Mutex
	names map[string]string
}

const mostCalled = 4096 // names; one that looks up more begins anew

// generated reports whether a name is one that Kubernetes makes of an IPv4 address (10-0-0-7), an IPv6
// address (fd00--1) or a hash, for a pod that has no name. It avoids package regexp, which would add
// much to the size of every client.
func generated(name string) bool {
	const digits, hex = "0123456789", "0123456789abcdef"
	groups := strings.Split(name, "-")
	ipv4, ipv6 := len(groups) >= 2, len(groups) >= 3
	for _, g := range groups {
		ipv4 = ipv4 && g != "" && strings.Trim(g, digits) == ""
		ipv6 = ipv6 && len(g) <= 4 && strings.Trim(g, hex) == ""
	}
	return ipv4 || ipv6 || len(name) >= 12 && strings.Trim(name, hex) == ""
}

// Call says by which name of a host DNS leads to an address.
func Call(address, host string) {
	name, _, _ := strings.Cut(host, ".")
	if generated(name) {
		return
	}
	called.Lock()
	defer called.Unlock()
	if called.names == nil || len(called.names) >= mostCalled {
		called.names = map[string]string{}
	}
	called.names[address] = name
}

// Called returns what people call the host or pod at an address, or "" if DNS has not said.
func Called(address string) string {
	called.Lock()
	defer called.Unlock()
	return called.names[address]
}
