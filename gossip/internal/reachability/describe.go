package reachability

import (
	"fmt"
	"net/netip"
	"strings"
)

// Describe says which paths are broken and which ports to open. It returns "" if there are no
// faults. peers is the number of other members, and own is this member's port.
func Describe(faults []Fault, peers int, own uint16) string {
	type kind struct {
		protocol string
		inbound  bool
		bytes    int
	}
	count := map[kind]int{}
	first := map[kind]Fault{}
	var order []kind
	for _, f := range faults {
		w := kind{f.Protocol, f.Inbound, f.Bytes}
		count[w]++
		if count[w] == 1 {
			first[w] = f
			order = append(order, w)
		}
	}
	var all []string
	for _, w := range order {
		f := first[w]
		whom := fmt.Sprintf("%s (%s)", f.Member, f.Addr)
		switch n := count[w]; {
		case n == peers && n > 1:
			whom = "any other member"
		case n > 1:
			whom += fmt.Sprintf(" and %d more", n-1)
		}
		port := "the port"
		if a, err := netip.ParseAddrPort(f.Addr); err == nil {
			port = fmt.Sprintf("port %d", a.Port())
		}
		switch {
		case w.protocol == "tcp":
			all = append(all, fmt.Sprintf("TCP connections from here to %s fail (%s): let this host reach TCP %s there", whom, f.Error, port))
		case w.bytes > 0:
			all = append(all, fmt.Sprintf("UDP datagrams of %d bytes get lost between here and %s, while small ones arrive: let packets of 1,280 bytes through, as by a larger MTU of the tunnel or network between them", w.bytes, whom))
		case w.inbound:
			all = append(all, fmt.Sprintf("no UDP packets from %s arrive here: open UDP port %d to this host", whom, own))
		default:
			all = append(all, fmt.Sprintf("UDP packets from here do not arrive at %s: let this host reach UDP %s there", whom, port))
		}
	}
	return strings.Join(all, "; ")
}
