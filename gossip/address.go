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
)

// addressEvery is how often a member checks that its host still has the address that the others were told.
const addressEvery = 3 * time.Second

// errStranded is the error of a member that nobody could reach.
var errStranded = errors.New("this host has no address at which other members can reach it; connect it to a network, or bind to 127.0.0.1 if all members run on this host")

// follow keeps this member at an address that its host has. The host may have none when the member starts, such
// as a laptop on a train, and it may get another one later.
func (c *cluster) follow(ctx context.Context) {
	for pause(ctx, addressEvery) {
		at := c.at()
		if own, err := hostAddrs(); err != nil || !at.Addr().IsLoopback() && slices.Contains(own, at.Addr()) {
			c.stranded.Store(false)
			continue
		}
		c.stranded.Store(true)
		if c.bind.concrete() {
			continue
		}
		if a, chosen, err := advertised(ctx, c.cfg, c.bind, c.seeds); err == nil {
			c.move(ctx, netip.AddrPortFrom(a.Addr(), at.Port()), chosen)
		}
	}
}

// guess is an address that was chosen while no seed resolved, as where a name exists only once a replica runs. A host with several
// networks may have taken that of the wrong one.
type guess struct {
	settled bool      // a seed has resolved since, or the others reach this member there
	met     time.Time // when there was first another member
}

// settling is for how long a member that others have found may still take another address: they may have found it by the right one, and
// then look for it at the wrong one.
const settling = 30 * time.Second

// over reports whether the address stays as it is.
func (g *guess) over(now time.Time, alone bool) bool {
	if !alone && g.met.IsZero() {
		g.met = now
	}
	g.settled = g.settled || !g.met.IsZero() && now.Sub(g.met) > settling
	return g.settled
}

// chooser returns a function that chooses this member's address again when the first seed has resolved.
func (c *cluster) chooser() func(ctx context.Context, seeds []netip.AddrPort) {
	var g guess
	return func(ctx context.Context, seeds []netip.AddrPort) {
		if g.over(time.Now(), c.roster.Len() < 2) {
			return
		}
		ip, seed := towards(seeds, c.bind)
		if g.settled = ip.IsValid(); g.settled && ip != c.at().Addr() {
			c.move(ctx, netip.AddrPortFrom(ip, c.at().Port()), bySeed+seed.String())
		}
	}
}

// move gives this member another address. memberlist cannot do that, so a new one takes the old one's place.
// The old one leaves first, because the others accept another address at once only if the member has left, and
// else when it has been dead for half a minute.
func (c *cluster) move(ctx context.Context, to netip.AddrPort, chosen string) {
	c.changing.Lock()
	if ctx.Err() != nil { // Leave or Close has begun
		c.changing.Unlock()
		return
	}
	others, old, from := c.roster.Members(), c.ml.Load(), c.at()
	_ = old.Leave(time.Second) // an error only means that the others take longer
	c.addr.Store(&to)
	c.roster.Forget()
	err := c.createList()
	if err == nil {
		_ = old.Shutdown()
		c.stranded.Store(false)
	}
	c.changing.Unlock()
	if err != nil { // unlikely, since the old one could be made
		c.cfg.Logger.Error("gossip: cannot take this host's new address; restart this process", "address", to.String(), "error", err)
		return
	}
	c.cfg.Logger.Info("gossip: this member has moved to another address", "was", from.String(), "address", to.String(), "chosen", chosen)
	for _, m := range others {
		if !m.Self && c.roster.Len() < 2 && ctx.Err() == nil {
			_ = c.exchange(m.Addr) // otherwise the seeds lead to them
		}
	}
}

func (c *cluster) createList() (err error) {
	labelled(c.name, func() {
		var ml *memberlist.Memberlist
		if ml, err = memberlist.Create(c.listConfig()); err == nil {
			c.ml.Store(ml)
		}
	})
	return err
}

// lost says why nobody can reach this member, if this host does not have its address; "" if it has.
func (c *cluster) lost() string {
	switch at := c.at().Addr(); {
	case !c.stranded.Load():
		return ""
	case at.IsLoopback():
		return errStranded.Error()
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

// elsewhere are addresses reserved for documentation (RFC 5737, RFC 3849). No network uses them,
// so packets to them would take the default route.
var elsewhere = []netip.AddrPort{netip.MustParseAddrPort("203.0.113.1:9"), netip.MustParseAddrPort("[2001:db8::1]:9")}

// advertised chooses the address that other members are told, and says how it was chosen. The port
// may be 0. The lookup of seeds gets half of ctx's time, so that the rest is left for joining them.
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
	if ip, seed := towards(addrs, bind); ip.IsValid() {
		return netip.AddrPortFrom(ip, 0), bySeed + seed.String(), nil
	}
	// Not the first interface: their order means nothing, and it may be a bridge within this host.
	for _, a := range elsewhere {
		if ip, ok := sourceTo(a); ok && bind.reaches(ip) {
			return netip.AddrPortFrom(permanent(ip), 0), "by the default route", nil
		}
	}
	ip, err := firstAddr(bind)
	return netip.AddrPortFrom(permanent(ip), 0), "as the first of this host's interfaces; set Advertise if others cannot reach it", err
}

const bySeed = "by the route to seed "

// towards returns this host's address on the way to the first of the seeds to which there is one. It is not valid if there is none.
func towards(seeds []netip.AddrPort, bind bindAddr) (ip netip.Addr, seed netip.AddrPort) {
	seeds = slices.Clone(seeds)
	commonFirst(seeds)
	for _, a := range seeds[:min(len(seeds), 8)] {
		if ip, ok := sourceTo(a); ok && bind.reaches(ip) {
			return permanent(ip), a
		}
	}
	return netip.Addr{}, netip.AddrPort{}
}

// commonFirst moves the addresses of the more common IP family to the front, or IPv4 if there are
// as many of both. If some members have only IPv4, or only IPv6, that is the family that all
// members have, and so they can all reach each other.
func commonFirst(addrs []netip.AddrPort) {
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

// reaches reports whether other hosts may reach this one at ip if it listens at b, which is all
// interfaces.
func (b bindAddr) reaches(ip netip.Addr) bool {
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
	if i := slices.IndexFunc(own, bind.reaches); i >= 0 {
		return own[i], nil
	}
	if slices.ContainsFunc(own, bindAddr{}.reaches) {
		return netip.Addr{}, &ConfigError{"Bind", fmt.Sprintf("is %v, which listens on IPv4 only, but other members can reach this host only by IPv6; leave out the host, as in %q", bind.addr, DefaultBind)}
	}
	return netip.Addr{}, errStranded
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
