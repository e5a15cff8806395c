package dnslookup

import (
	"context"
	"net"
	"net/netip"
)

// family is the IP family whose addresses are used. A server with an address of each must not count
// as two, and nothing in DNS says which belong together, so only one family is used.
type family int

const (
	unknown family = iota
	ipv4
	ipv6
)

// next returns the family to use after a lookup: the one with more addresses, so that all members
// of a cluster choose the same, or IPv4 if both have as many. The family in use stays until it has
// less than half as many as the other, since the records of a new server need not appear at the
// same time. A family that this host cannot reach is used only if there is no other.
func (f family) next(four, six []netip.Addr, reaches func(netip.Addr) bool) family {
	switch {
	case len(six) == 0:
		return ipv4
	case len(four) == 0:
		return ipv6
	case f == ipv4 && 2*len(four) < len(six), f == unknown && len(four) < len(six):
		f = ipv6
	case f == ipv6 && 2*len(six) < len(four), f == unknown:
		f = ipv4
	}
	if reach4, reach6 := reaches(four[0]), reaches(six[0]); reach4 != reach6 {
		f = ipv6
		if reach4 {
			f = ipv4
		}
	}
	return f
}

// network returns the name of a known family in package net.
func (f family) network() string {
	if f == ipv6 {
		return "ip6"
	}
	return "ip4"
}

// usedOf returns the family in use at a server with these addresses: f, unless it has only the other.
func (f family) usedOf(addrs []netip.Addr) family {
	switch four, six := split(addrs); {
	case len(four) > 0 && len(six) == 0:
		return ipv4
	case len(six) > 0 && len(four) == 0:
		return ipv6
	}
	return f
}

// Unreached records that no server found so far could be reached. The next lookup prefers the other
// family.
func (n *Name) Unreached() { n.avoid = n.family }

// choose chooses the family to use after a lookup.
func (n *Name) choose(four, six []netip.Addr) {
	n.OtherFamily = n.avoid == unknown && len(four) > 0 && len(six) > 0
	f := n.family.next(four, six, hasRoute)
	switch {
	case f != n.avoid:
	case f == ipv4 && len(six) > 0 && hasRoute(six[0]):
		f = ipv6
	case f == ipv6 && len(four) > 0 && hasRoute(four[0]):
		f = ipv4
	}
	n.family = f
}

func (f family) of(four, six []netip.Addr) []netip.Addr {
	if f == ipv6 {
		return six
	}
	return four
}

// hasRoute reports whether this host has a route to an address, by the method that net.Resolver
// uses to sort addresses. It sends no packet.
func hasRoute(ip netip.Addr) bool {
	c, err := new(net.Dialer).DialContext(context.Background(), "udp", netip.AddrPortFrom(ip, 9).String())
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}
