package gossip

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/gossip/internal/transport"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
)

// addressCheckInterval is how often a member checks that its host still has the advertised address.
const addressCheckInterval = 3 * time.Second

// errNoAddress means that the host has no address at which other members could reach it.
var errNoAddress = errors.New("this host has no address at which other members can reach it; connect it to a network, or bind to 127.0.0.1 if all members run on this host")

// watchAddress keeps the advertised address valid until ctx ends. A host may start without a
// network, as a laptop can, and its address may change later.
func (c *cluster) watchAddress(ctx context.Context) {
	for sleep(ctx, addressCheckInterval) {
		at := c.advertisedAddr()
		if own, err := hostAddrs(); err != nil || !at.Addr().IsLoopback() && slices.Contains(own, at.Addr()) {
			c.addressLost.Store(false)
			continue
		}
		c.addressLost.Store(true)
		if c.bind.concrete() {
			continue
		}
		if a, chosen, err := advertised(ctx, c.cfg, c.bind, c.seeds); err == nil {
			c.changeAddress(ctx, netip.AddrPortFrom(a.Addr(), at.Port()), chosen)
		}
	}
}

// provisionalAddr tracks an address that was chosen before any seed resolved, as happens when a DNS
// name exists only once a replica runs. On a host with several networks, it may belong to the wrong
// one.
type provisionalAddr struct {
	settled     bool      // a seed has resolved, or peers can reach the address
	firstPeerAt time.Time // when the first peer appeared
}

// addressSettleTime is how long after the first peer appears a provisional address may still
// change. Peers may have found the member at the right address, and then try the advertised one.
const addressSettleTime = 30 * time.Second

// isFinal reports whether the address may no longer change.
func (g *provisionalAddr) isFinal(now time.Time, alone bool) bool {
	if !alone && g.firstPeerAt.IsZero() {
		g.firstPeerAt = now
	}
	g.settled = g.settled || !g.firstPeerAt.IsZero() && now.Sub(g.firstPeerAt) > addressSettleTime
	return g.settled
}

// addressChooser returns a function that chooses this member's address again once a seed resolves.
func (c *cluster) addressChooser() func(ctx context.Context, seeds []netip.AddrPort) {
	var g provisionalAddr
	return func(ctx context.Context, seeds []netip.AddrPort) {
		if g.isFinal(time.Now(), c.roster.Len() < 2) {
			return
		}
		ip, seed := routeToSeed(seeds, c.bind)
		g.settled = ip.IsValid()
		if g.settled && ip != c.advertisedAddr().Addr() {
			c.changeAddress(ctx, netip.AddrPortFrom(ip, c.advertisedAddr().Port()), bySeed+seed.String())
		}
	}
}

// changeAddress advertises a new address. memberlist cannot change its address, so a new instance
// replaces the old one. The old instance leaves first, because peers accept a new address
// immediately only from a member that has left. Otherwise they wait until it has been dead for 30
// s.
func (c *cluster) changeAddress(ctx context.Context, to netip.AddrPort, chosen string) {
	c.nodeLock.Lock()
	if ctx.Err() != nil { // Leave or Close has begun
		c.nodeLock.Unlock()
		return
	}
	others := c.roster.Members()
	old := c.ml.Load()
	from := c.advertisedAddr()
	_ = old.Leave(time.Second) // on error, peers just take longer to notice
	c.addr.Store(&to)
	c.feed.Close() // first, or the old instance could add a member after Forget
	c.roster.Forget()
	err := c.createMemberlist()
	if err == nil {
		_ = old.Shutdown()
		c.addressLost.Store(false)
	}
	c.nodeLock.Unlock()
	if err != nil { // unlikely, since the old instance was created the same way
		c.cfg.Logger.Error("gossip: cannot take this host's new address; restart this process", "address", to.String(), "error", err)
		return
	}
	c.cfg.Logger.Info("gossip: this member has moved to another address", "was", from.String(), "address", to.String(), "chosen", chosen)
	for _, m := range others {
		if !m.Self && c.roster.Len() < 2 && ctx.Err() == nil {
			_ = c.exchange(m.Addr) // on error, the joiner finds the peers through the seeds
		}
	}
}

func (c *cluster) createMemberlist() (err error) {
	c.feed = c.roster.NewFeed()
	labelled(c.name, func() {
		var ml *memberlist.Memberlist
		if ml, err = memberlist.Create(c.memberlistConfig()); err == nil {
			c.ml.Store(ml)
		}
	})
	return err
}

// addressProblem describes why peers cannot reach this member if the host lacks the advertised
// address. Otherwise it returns "".
func (c *cluster) addressProblem() string {
	switch at := c.advertisedAddr().Addr(); {
	case !c.addressLost.Load():
		return ""
	case at.IsLoopback():
		return errNoAddress.Error()
	default:
		return fmt.Sprintf("this host no longer has the address %v, at which the other members look for this one", at)
	}
}

// hostAddrs returns the addresses of this host's interfaces.
func hostAddrs() (own []netip.Addr, err error) {
	list, err := net.InterfaceAddrs()
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p.Addr().Unmap())
		}
	}
	return own, err
}

// sharedTransport is a transport that outlives the memberlist that uses it.
type sharedTransport struct{ *transport.Transport }

// Shutdown does nothing: Cluster.Close shuts the transport down.
func (sharedTransport) Shutdown() error { return nil }

// documentationAddrs are addresses reserved for documentation (RFC 5737, RFC 3849). No network uses
// them, so packets to them would take the default route.
var documentationAddrs = []netip.AddrPort{netip.MustParseAddrPort("203.0.113.1:9"), netip.MustParseAddrPort("[2001:db8::1]:9")}

// advertised chooses the address to advertise, and describes how it was chosen. The port may be 0.
// Resolving the seeds gets half of ctx's time, which leaves the rest for joining them.
func advertised(ctx context.Context, c Config, bind bindAddr, seeds []seed) (a netip.AddrPort, chosen string, err error) {
	given, err := parseAdvertise(c.Advertise)
	if err != nil || given.IsValid() {
		return given, "by Advertise", err
	}
	if bind.concrete() {
		return netip.AddrPortFrom(bind.addr, 0), "by Bind", nil
	}
	if d, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(d)/2)
		defer cancel()
	}
	addrs, _ := resolveAll(ctx, c.resolver, seeds, func(netip.AddrPort) bool { return false })
	if ip, seed := routeToSeed(addrs, bind); ip.IsValid() {
		return netip.AddrPortFrom(ip, 0), bySeed + seed.String(), nil
	}
	// Prefer the default route to the first interface: the order of interfaces is arbitrary, and
	// the first may be a bridge within this host.
	for _, a := range documentationAddrs {
		if ip, ok := sourceTo(a); ok && bind.reachableAt(ip) {
			return netip.AddrPortFrom(permanent(ip), 0), "by the default route", nil
		}
	}
	ip, err := firstAddr(bind)
	return netip.AddrPortFrom(permanent(ip), 0), "as the first of this host's interfaces; set Advertise if others cannot reach it", err
}

const bySeed = "by the route to seed "

// routeToSeed returns the local address of the route to the first routable seed, and that seed. ip
// is invalid if no seed is routable.
func routeToSeed(seeds []netip.AddrPort, bind bindAddr) (ip netip.Addr, seed netip.AddrPort) {
	seeds = slices.Clone(seeds)
	sortCommonFamilyFirst(seeds)
	for _, a := range seeds[:min(len(seeds), 8)] {
		if ip, ok := sourceTo(a); ok && bind.reachableAt(ip) {
			return permanent(ip), a
		}
	}
	return netip.Addr{}, netip.AddrPort{}
}

// sortCommonFamilyFirst moves the addresses of the more common IP family to the front, preferring
// IPv4 in a tie. If some members have only IPv4, or only IPv6, that is the family that all members
// have, so all of them can reach each other.
func sortCommonFamilyFirst(addrs []netip.AddrPort) {
	four := 0
	for _, a := range addrs {
		if a.Addr().Is4() {
			four++
		}
	}
	first := 2*four >= len(addrs)
	slices.SortStableFunc(addrs, func(a, b netip.AddrPort) int {
		switch {
		case a.Addr().Is4() == b.Addr().Is4():
			return 0
		case a.Addr().Is4() == first:
			return -1
		}
		return 1
	})
}

// reachableAt reports whether other hosts may be able to reach this one at ip. b must be a wildcard
// address.
func (b bindAddr) reachableAt(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && (ip.Is4() || !b.addr.Is4())
}

// firstAddr returns the first address of this host's interfaces that other hosts may reach.
func firstAddr(bind bindAddr) (netip.Addr, error) {
	own, err := hostAddrs()
	if err != nil {
		return netip.Addr{}, &ConfigError{"Advertise", fmt.Sprintf("is empty, and this host's addresses cannot be listed (%v); set it to the address at which other members reach this one", err)}
	}
	return firstOf(own, bind)
}

func firstOf(own []netip.Addr, bind bindAddr) (netip.Addr, error) {
	if i := slices.IndexFunc(own, bind.reachableAt); i >= 0 {
		return own[i], nil
	}
	if slices.ContainsFunc(own, bindAddr{}.reachableAt) {
		return netip.Addr{}, &ConfigError{"Bind", fmt.Sprintf("is %v, which listens on IPv4 only, but other members can reach this host only by IPv6; leave out the host, as in %q", bind.addr, network.DefaultBind)}
	}
	return netip.Addr{}, errNoAddress
}

// sourceTo returns the local address from which packets to a would be sent. It sends none.
func sourceTo(a netip.AddrPort) (netip.Addr, bool) {
	c, err := (&net.Dialer{}).DialContext(context.Background(), "udp", a.String()) // sends no packet and does not wait
	if err != nil {
		return netip.Addr{}, false
	}
	defer func() { _ = c.Close() }()
	u, ok := c.LocalAddr().(*net.UDPAddr)
	if !ok {
		return netip.Addr{}, false
	}
	ip := u.AddrPort().Addr().Unmap()
	return ip, !ip.IsLoopback()
}

// ownAddr returns a function that reports whether an address leads to this member itself.
func ownAddr(self netip.AddrPort, bind bindAddr) func(netip.AddrPort) bool {
	own := map[netip.AddrPort]bool{self: true}
	if bind.concrete() {
		own[netip.AddrPortFrom(bind.addr, bind.port)] = true
	} else if addrs, err := hostAddrs(); err == nil {
		for _, a := range addrs {
			own[netip.AddrPortFrom(a, bind.port)] = true
		}
	}
	return func(a netip.AddrPort) bool { return own[a] }
}

// permanent replaces a temporary IPv6 address with a permanent one. Linux prefers temporary
// addresses for outgoing connections, and drops them after a day (RFC 8981). On other systems
// permanent returns ip.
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
	flagUnusable  = 0x08 | 0x20 | 0x40 // duplicate, deprecated or tentative
)

// permanentIn implements permanent, given the content of /proc/net/if_inet6. Each line has an
// address, followed by the interface, prefix length, scope and flags in hexadecimal.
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
		all = append(all, e)
		if e.network.Addr() == ip && flags&flagTemporary != 0 {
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
