package labels

import (
	"strings"
	"sync"
)

// hostNames maps addresses to the DNS names of their hosts or pods.
var hostNames struct {
	sync.Mutex
	names map[string]string
}

const maxHostNames = 4096 // when the map is this large, it is cleared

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
	hash := len(name) >= 12 && strings.Trim(name, hex) == ""
	return ipv4 || ipv6 || hash
}

// SetHostName records that a DNS lookup of host has led to address. It keeps the first label of the
// name, and ignores generated names.
func SetHostName(address, host string) {
	name, _, _ := strings.Cut(host, ".")
	if generated(name) {
		return
	}
	hostNames.Lock()
	defer hostNames.Unlock()
	if hostNames.names == nil || len(hostNames.names) >= maxHostNames {
		hostNames.names = map[string]string{}
	}
	hostNames.names[address] = name
}

// HostName returns the name of the host or pod at an address, or "" if DNS has not provided one.
func HostName(address string) string {
	hostNames.Lock()
	defer hostNames.Unlock()
	return hostNames.names[address]
}
