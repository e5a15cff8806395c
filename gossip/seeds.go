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

	"github.com/murmuration-go/murmuration/internal/base/address"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

const (
	maxSeedAddrs      = 1024 // addresses used, over all seeds
	seedsPerRound     = 3    // addresses joined in one round
	lookupConcurrency = 32   // SRV targets resolved concurrently

	// lookupTimeout is long enough for a host whose first name server is down. The resolver falls
	// back to the second one only after 5 s, and does so again for each search domain and each SRV
	// target.
	lookupTimeout = 30 * time.Second
)

// resolver is the part of net.Resolver that this package uses.
type resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// trimSeeds removes white space and empty entries, such as those left by splitting "a:7960,
// b:7960," at its commas.
func trimSeeds(seeds []string) (list []string) {
	for _, s := range seeds {
		s = textutil.TrimSpace(s)
		if s != "" {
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
		return seed{}, fmt.Errorf("%q %s; use host:port, dns+name:port or dnssrv+name", address.Quote(s), why)
	}
	if why := commonMistake(s); why != "" {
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

// commonMistake describes a common mistake in the syntax of a seed, or returns "" if s has none.
func commonMistake(s string) string {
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
	found := make([][]netip.AddrPort, len(records))
	errs := make([]error, len(records))
	var wg sync.WaitGroup
	free := make(chan struct{}, lookupConcurrency)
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
	// LookupSRV may return an error about invalid records together with the valid ones.
	return nil, errors.Join(err, errors.Join(errs...))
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
func resolveAll(ctx context.Context, r resolver, seeds []seed, own func(netip.AddrPort) bool) ([]netip.AddrPort, []diagnostics.Seed) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found := make([][]netip.AddrPort, len(seeds))
	status := make([]diagnostics.Seed, len(seeds))
	var wg sync.WaitGroup
	for i, s := range seeds {
		wg.Go(func() {
			addrs, err := s.resolve(ctx, r)
			found[i] = slices.DeleteFunc(addrs, own)
			status[i] = diagnostics.Seed{Seed: s.text, Addresses: len(found[i])}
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

// ofFamily returns the IPv4 addresses if ipv4 is true, and otherwise the IPv6 addresses. If there
// are none, it returns all. A member advertises only one family, even if its name resolves to both.
func ofFamily(addrs []netip.AddrPort, ipv4 bool) []netip.AddrPort {
	var same []netip.AddrPort
	for _, a := range addrs {
		if a.Addr().Is4() == ipv4 {
			same = append(same, a)
		}
	}
	if len(same) == 0 {
		return addrs
	}
	return same
}
