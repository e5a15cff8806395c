package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/trim"
)

const (
	maxSeedAddrs  = 1024 // the most addresses that are used, of all seeds together
	seedsARound   = 3    // the most seeds that are joined in one round
	lookupsAtOnce = 32   // the most targets of SRV records that are looked up at the same time

	// lookupTimeout is long enough for a host whose first name server is dead. Its resolver turns to the
	// second one only after 5 s, and begins anew with each search domain and with each SRV record's target.
	lookupTimeout = 30 * time.Second
)

// resolver is the part of net.Resolver that this package uses.
type resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// tidy returns the entries of Config.Seeds without what a list that is split at its commas may leave in them:
// "a:7960, b:7960," has white space, and an empty entry at its end.
func tidy(seeds []string) (list []string) {
	for _, s := range seeds {
		if s = trim.Space(s); s != "" {
			list = append(list, s)
		}
	}
	return list
}

// seed is one entry of Config.Seeds.
type seed struct {
	text string
	host string // a name or an IP address
	port uint16 // 0 for an SRV lookup, whose records contain the port
}

func parseSeed(s string) (seed, error) {
	fail := func(why string) (seed, error) {
		return seed{}, fmt.Errorf("%q %s; use host:port, dns+name:port or dnssrv+name", s, why)
	}
	if why := miswritten(s); why != "" {
		return fail(why)
	}
	if name, ok := strings.CutPrefix(s, "dnssrv+"); ok {
		if strings.Contains(name, ":") {
			return fail("has a port after dnssrv+, although SRV records contain the port")
		}
		if why := badHost(name); why != "" {
			return fail(why)
		}
		return seed{text: s, host: name}, nil
	}
	rest, dns := strings.CutPrefix(s, "dns+")
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		return fail("has no port")
	}
	p, err := parsePort(port, 1)
	if err != nil {
		return fail("has a bad port, since " + err.Error())
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.Zone() != "" {
		return fail("is a link-local address with a zone, which is not supported")
	} else if err != nil {
		if why := badHost(host); why != "" {
			return fail(why)
		}
	} else if dns {
		return fail("has an IP address after dns+, which takes a name")
	}
	return seed{text: s, host: host, port: p}, nil
}

// miswritten recognises what people often write instead of a seed. It returns "" for anything else.
func miswritten(s string) string {
	switch {
	case s == "":
		return "is empty, as if it came from a variable that is not set"
	case strings.Contains(s, "\x00"):
		return "is in UTF-16, as some programs of Windows save text; save it as UTF-8"
	case strings.ContainsAny(s, " \t\r\n;"):
		return "has white space or a semicolon; give each seed an entry of its own, or separate them with commas if one list has all"
	case strings.Contains(s, ","):
		return "has a comma; give each seed an entry of its own"
	case strings.Contains(s, "://"):
		return "is a URL; leave out its scheme and path, and give the port of the member's Bind, not one for HTTP"
	case strings.Count(s, ":") > 1 && !strings.Contains(s, "["):
		return "has several colons; an IPv6 address needs brackets, as in [fd00::1]:7960"
	}
	return ""
}

func badHost(s string) string {
	switch {
	case s == "":
		return "has no name"
	case len(s) > 254:
		return "has a host name of over 254 bytes"
	case strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune("/:+[]%@,", r) }):
		return "has a character in its name that host names cannot have; write an international name in its ASCII form, xn--..."
	}
	return ""
}

// resolve looks the seed up.
func (s seed) resolve(ctx context.Context, r resolver) ([]netip.AddrPort, error) {
	if s.port != 0 {
		return lookup(ctx, r, s.host, s.port)
	}
	_, records, err := r.LookupSRV(ctx, "", "", s.host)
	if len(records) == 0 {
		return nil, err
	}
	records = slices.DeleteFunc(records[:min(len(records), maxSeedAddrs)], func(rec *net.SRV) bool { return rec.Port == 0 })
	found, errs := make([][]netip.AddrPort, len(records)), make([]error, len(records))
	var wg sync.WaitGroup
	free := make(chan struct{}, lookupsAtOnce)
	for i, rec := range records {
		free <- struct{}{}
		wg.Go(func() {
			found[i], errs[i] = lookup(ctx, r, rec.Target, rec.Port)
			<-free
		})
	}
	wg.Wait()
	if addrs := slices.Concat(found...); len(addrs) > 0 {
		return addrs, nil
	}
	return nil, errors.Join(err, errors.Join(errs...)) // LookupSRV may return an error about invalid records together with the valid ones
}

func lookup(ctx context.Context, r resolver, host string, port uint16) ([]netip.AddrPort, error) {
	ips := []netip.Addr{}
	if ip, err := netip.ParseAddr(host); err == nil {
		ips = append(ips, ip)
	} else if ips, err = r.LookupNetIP(ctx, "ip", host); err != nil {
		return nil, err
	}
	var addrs []netip.AddrPort
	for _, ip := range ips[:min(len(ips), maxSeedAddrs)] {
		addrs = append(addrs, netip.AddrPortFrom(ip.Unmap().WithZone(""), port))
	}
	return addrs, nil
}

// resolveAll looks up all seeds at the same time. It returns each address once.
func resolveAll(ctx context.Context, r resolver, seeds []seed, own func(netip.AddrPort) bool) ([]netip.AddrPort, []Seed) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found := make([][]netip.AddrPort, len(seeds))
	status := make([]Seed, len(seeds))
	var wg sync.WaitGroup
	for i, s := range seeds {
		wg.Go(func() {
			addrs, err := s.resolve(ctx, r)
			found[i] = slices.DeleteFunc(addrs, own)
			status[i] = Seed{Seed: s.text, Addresses: len(found[i])}
			if err != nil {
				status[i].Error = err.Error()
			}
		})
	}
	wg.Wait()
	var all []netip.AddrPort
	seen := map[netip.AddrPort]bool{}
	for _, addrs := range found {
		for _, a := range addrs {
			if !seen[a] && len(all) < maxSeedAddrs {
				seen[a] = true
				all = append(all, a)
			}
		}
	}
	return all, status
}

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
