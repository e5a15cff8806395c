package gossip

import (
	"encoding/hex"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// permanent returns an address that this host keeps, in place of a temporary one. Linux prefers temporary IPv6 addresses for
// connections to others, and gives them up after a day (RFC 8981). Elsewhere permanent returns ip.
func permanent(ip netip.Addr) netip.Addr {
	if !ip.Is6() {
		return ip
	}
	table, err := os.ReadFile("/proc/net/if_inet6")
	if err != nil {
		return ip
	}
	return permanentIn(string(table), ip)
}

// Flags of an address in /proc/net/if_inet6, from linux/if_addr.h.
const (
	flagTemporary = 0x01
	flagUnusable  = 0x08 | 0x20 | 0x40 // another host has it, it is about to go, or it is still being checked
)

// permanentIn is permanent with the content of /proc/net/if_inet6. Each line has an address, and in hexadecimal numbers the
// interface, the length of the prefix, the scope and the flags.
func permanentIn(table string, ip netip.Addr) netip.Addr {
	type entry struct {
		network netip.Prefix
		on      string
		flags   uint64
	}
	var all []entry
	var temporary *entry
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) < 5 || len(f[0]) != 32 {
			continue
		}
		a, err := hex.DecodeString(f[0])
		bits, bad := strconv.ParseUint(f[2], 16, 8)
		flags, worse := strconv.ParseUint(f[4], 16, 32)
		if err != nil || bad != nil || worse != nil {
			continue
		}
		e := entry{netip.PrefixFrom(netip.AddrFrom16([16]byte(a)), int(bits)), f[1], flags}
		if all = append(all, e); e.network.Addr() == ip && flags&flagTemporary != 0 {
			temporary = &e
		}
	}
	if temporary == nil {
		return ip
	}
	for _, e := range all {
		if e.on == temporary.on && e.network.Masked() == temporary.network.Masked() && e.flags&(flagTemporary|flagUnusable) == 0 {
			return e.network.Addr()
		}
	}
	return ip
}
