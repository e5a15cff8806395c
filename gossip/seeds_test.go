package gossip

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestParseSeed(t *testing.T) {
	long := strings.Repeat("x", 255)
	for text, want := range map[string]seed{
		"10.0.0.1:7960":         {host: "10.0.0.1", port: 7960},
		"[fd00::1]:7960":        {host: "fd00::1", port: 7960},
		"shop:65535":            {host: "shop", port: 65535},
		"dns+shop.svc.:7960":    {host: "shop.svc.", port: 7960},
		"dnssrv+_g._udp.shop":   {host: "_g._udp.shop"},
		"":                      {},
		"shop":                  {},
		":7960":                 {},
		"shop:0":                {},
		"shop:65536":            {},
		"shop:-1":               {},
		"shop:http":             {},
		"fd00::1:7960":          {},
		"node/10.0.0.1:7960":    {},
		"[fe80::1%eth0]:7960":   {},
		"a b:1":                 {},
		"dns+":                  {},
		"dns+shop":              {},
		"dns+10.0.0.1:7960":     {},
		"dnssrv+":               {},
		"dnssrv+shop:7960":      {},
		"dnssrvnoa+shop":        {},
		"http://shop:7960":      {},
		"dns+" + long + ":7960": {},
		"dnssrv+" + long:        {},
	} {
		got, err := parseSeed(text)
		if want != (seed{}) {
			want.text = text
		}
		if got != want || (err == nil) != (want != seed{}) {
			t.Errorf("%q: %+v, %v; want %+v", text, got, err, want)
		}
		if err != nil && !strings.Contains(err.Error(), "dns+name:port") {
			t.Errorf("%q: error %q does not say what to do", text, err)
		}
	}
}

func FuzzParseSeed(f *testing.F) {
	for _, s := range []string{"10.0.0.1:7960", "dns+shop:1", "dnssrv+_g._udp.shop", "[::1]:1", "x/y:1", "[::% ]:1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got, err := parseSeed(s)
		if err != nil {
			return
		}
		if got.text != s || got.host == "" || len(got.host) > 254 || strings.ContainsAny(got.host, " /[]@") {
			t.Errorf("%q: %+v", s, got)
		}
		if again, err := parseSeed(got.text); err != nil || again != got {
			t.Errorf("%q: %+v, then %+v, %v", s, got, again, err)
		}
	})
}

// names is a resolver with fixed results.
type names struct {
	a   map[string][]string
	srv map[string][]*net.SRV
}

func (n names) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	var all []netip.Addr
	for _, s := range n.a[host] {
		if s == "hang" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		all = append(all, netip.MustParseAddr(s))
	}
	if all == nil {
		return nil, fmt.Errorf("no such host %s", host)
	}
	return all, nil
}

func (n names) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	if service != "" || proto != "" || n.srv[name] == nil {
		return "", nil, errors.New("no such service")
	}
	valid := slices.DeleteFunc(slices.Clone(n.srv[name]), func(r *net.SRV) bool { return strings.Contains(r.Target, " ") })
	if len(valid) < len(n.srv[name]) { // package net does the same
		return name, valid, errors.New("contained invalid names")
	}
	return name, valid, nil
}

func TestResolveAll(t *testing.T) {
	r := names{
		a: map[string][]string{
			"shop": {"10.0.0.1", "10.0.0.2", "::ffff:10.0.0.3", "fd00::1"},
			"n1":   {"10.0.1.1"}, "n2": {"10.0.1.2"},
		},
		srv: map[string][]*net.SRV{
			"_g._udp.shop": {{Target: "n1", Port: 1}, {Target: "n2", Port: 2}, {Target: "gone", Port: 3}, {Target: "n1", Port: 0}, {Target: "no name", Port: 4}},
			"_none":        {{Target: "gone", Port: 3}},
		},
	}
	var seeds []seed
	for _, s := range []string{"10.0.0.1:7960", "dns+shop:7960", "dnssrv+_g._udp.shop", "dnssrv+_none", "dns+nobody:1", "shop:7961"} {
		p, err := parseSeed(s)
		if err != nil {
			t.Fatal(err)
		}
		seeds = append(seeds, p)
	}
	own := netip.MustParseAddrPort("10.0.0.2:7960")
	addrs, status := resolveAll(t.Context(), r, seeds, func(a netip.AddrPort) bool { return a == own })
	var got []string
	for _, a := range addrs {
		got = append(got, a.String())
	}
	want := []string{
		"10.0.0.1:7960", "10.0.0.3:7960", "[fd00::1]:7960", "10.0.1.1:1", "10.0.1.2:2",
		"10.0.0.1:7961", "10.0.0.2:7961", "10.0.0.3:7961", "[fd00::1]:7961",
	}
	if !slices.Equal(got, want) {
		t.Errorf("addresses %q, want %q", got, want)
	}
	for i, n := range []int{1, 3, 2, 0, 0, 4} {
		if s := status[i]; s.Addresses != n || (s.Error != "") != (n == 0) || s.Seed != seeds[i].text {
			t.Errorf("seed %d: %+v, want %d addresses", i, s, n)
		}
	}
}

// TestSeedsAreLookedUpAgain checks that seeds are looked up in DNS on every round, so that a member
// finds peers that were not there when it started.
func TestSeedsAreLookedUpAgain(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testSeedsAreLookedUpAgain)
}

func testSeedsAreLookedUpAgain(t testing.TB) {
	a := join(t, Config{})
	host, port, err := net.SplitHostPort(a.Addr())
	if err != nil {
		t.Fatal(err)
	}
	r := &lateNames{after: 2, ip: netip.MustParseAddr(host)}
	b := join(t, Config{Seeds: []string{"dns+shop:" + port}, resolver: r, RejoinInterval: time.Second})
	if h := diagnostics.Of(b).Health(); len(h.Seeds) != 1 || h.Seeds[0].Error == "" {
		t.Errorf("seeds %+v", h.Seeds)
	}
	b.waitMembers(t, 2)
	a.waitMembers(t, 2)
	clustertest.Poll(t, "a good word about the seeds", func() bool { return diagnostics.Of(b).Health().SeedError == "" })
}

// lateNames is a resolver that finds a name only after it has failed to do so several times.
type lateNames struct {
	after int
	ip    netip.Addr
}

func (n *lateNames) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	if n.after--; n.after >= 0 {
		return nil, errors.New("no such host")
	}
	return []netip.Addr{n.ip}, nil
}

func (n *lateNames) LookupSRV(context.Context, string, string, string) (string, []*net.SRV, error) {
	return "", nil, errors.New("no such service")
}

func TestAdvertised(t *testing.T) {
	for _, test := range []struct{ bind, advertise, want, chosen string }{
		{"127.0.0.1:0", "", "127.0.0.1:0", "by Bind"},
		{"[::1]:7960", "", "[::1]:0", "by Bind"},
		{":7960", "10.1.2.3", "10.1.2.3:0", "by Advertise"},
		{"127.0.0.1:7960", "10.1.2.3:31000", "10.1.2.3:31000", "by Advertise"},
	} {
		bind, err := parseBind(test.bind)
		if err != nil {
			t.Fatal(err)
		}
		got, chosen, err := advertised(t.Context(), Config{Advertise: test.advertise}.withDefaults(), bind, nil)
		if err != nil || got.String() != test.want || chosen != test.chosen {
			t.Errorf("bind %s, advertise %s: %v %s, %v; want %s %s", test.bind, test.advertise, got, chosen, err, test.want, test.chosen)
		}
	}
}

// TestAdvertisedOnAllInterfaces checks how a member that listens on all interfaces chooses its
// address: by the route to a seed, else by the default route, else by the order of interfaces.
func TestAdvertisedOnAllInterfaces(t *testing.T) {
	own, err := firstAddr(bindAddr{addr: netip.IPv4Unspecified()})
	if err != nil {
		t.Skip("this host has no address to tell: ", err)
	}
	byDefault, chosen := own, "as the first of this host's interfaces; set Advertise if others cannot reach it"
	if ip, ok := sourceTo(documentationAddrs[0]); ok {
		byDefault, chosen = ip, "by the default route"
	}
	for _, test := range []struct {
		name   string
		known  []string // addresses that DNS returns for the seed
		want   netip.Addr
		chosen string
	}{
		{"a seed", []string{own.String()}, own, "by the route to seed " + own.String() + ":7960"},
		{"only loopback", []string{"127.0.0.1"}, byDefault, chosen},
		{"no such name", nil, byDefault, chosen},
		{"no answer", []string{"hang"}, byDefault, chosen},
	} {
		t.Run(test.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				c := Config{resolver: names{a: map[string][]string{"shop": test.known}}}.withDefaults()
				got, chosen, err := advertised(ctx, c, bindAddr{addr: netip.IPv4Unspecified()}, []seed{{"dns+shop:7960", "shop", 7960}})
				if err != nil || got.Addr() != test.want || chosen != test.chosen {
					t.Errorf("%v %s, %v; want %v %s", got, chosen, err, test.want, test.chosen)
				}
				if ctx.Err() != nil {
					t.Error("no time is left to join anybody")
				}
			})
		})
	}
}

// TestNoUsableAddress checks that the error says which field to set if a host has no address that
// suits Bind.
func TestNoUsableAddress(t *testing.T) {
	const lo, four, six, link = "127.0.0.1", "10.0.0.1", "fd00::1", "fe80::1"
	for _, test := range []struct {
		bind string
		own  []string
		want string // an address, or what the error says
	}{
		{":7960", []string{lo, link, six, four}, six},
		{"0.0.0.0:7960", []string{lo, six, four}, four},
		{"0.0.0.0:7960", []string{lo, link, six}, `leave out the host, as in ":7960"`},
		{"0.0.0.0:7960", []string{lo, link}, "has no address"},
		{":7960", []string{lo, link}, "has no address"},
	} {
		bind, err := parseBind(test.bind)
		if err != nil {
			t.Fatal(err)
		}
		var own []netip.Addr
		for _, a := range test.own {
			own = append(own, netip.MustParseAddr(a))
		}
		ip, err := firstOf(own, bind)
		if got := fmt.Sprint(ip, err); !strings.Contains(got, test.want) {
			t.Errorf("bind %s, addresses %v: %s, want %q", test.bind, test.own, got, test.want)
		}
	}
}

// TestSeedsAsPeopleWriteThem checks that the error names the mistake.
func TestSeedsAsPeopleWriteThem(t *testing.T) {
	for text, want := range map[string]string{
		"":                          "is empty",
		"10.0.0.1:7960,10.0.0.2:1":  "has a comma",
		"10.0.0.1:7960\n10.0.0.2:1": "has white space",
		"a\x00:\x007\x00":           "is in UTF-16",
		"http://shop:7960":          "is a URL",
		"fd00::1:7960":              "[fd00::1]:7960",
		"dns+fd00:0:0:0:0:0:0:1:79": "[fd00::1]:7960",
		"[fd00::1]":                 "has no port",
		"shop":                      "has no port",
		"shop:http":                 `port "http" is not a number`,
		"shop:7960/":                `port "7960/" is not a number`,
		"dnssrv+shop:7960":          "SRV records contain the port",
	} {
		if _, err := parseSeed(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// TestOwnAddressIsNoSeed checks that a member does not take itself for a peer.
func TestOwnAddressIsNoSeed(t *testing.T) {
	addr := clustertest.RefusingAddr(t)
	m := join(t, Config{Bind: addr, Seeds: []string{addr}})
	clustertest.Poll(t, "a reason", func() bool { return strings.Contains(m.Health().Reason, "resolve only to this member") })
	if h := diagnostics.Of(m).Health(); h.Seeds[0].Addresses != 0 || h.Seeds[0].Error != "" {
		t.Errorf("seeds %+v", h.Seeds)
	}
}

// TestSeedLeadsBack gives members a load balancer as a seed that leads back to them. A member must
// not mistake its own response for a peer's, which would end the search before it has tried the
// peer's key.
func TestSeedLeadsBack(t *testing.T) {
	nettest.OnLoopback(t, testSeedLeadsBack)
}

func testSeedLeadsBack(t testing.TB) {
	other := join(t, Config{Keys: onlyNew})
	addr, balancer := balanced(t)
	m := join(t, Config{Keys: towardsNew, Bind: addr, Seeds: []string{balancer, other.Addr()}})
	if n := len(m.Members()); n != 2 {
		t.Errorf("%d members when Join returns: %s", n, m.Health().Reason)
	}
	addr, balancer = balanced(t)
	alone := join(t, Config{Bind: addr, Seeds: []string{balancer}})
	if _, s := alone.standaloneCauses(); !strings.Contains(s.reason(), "resolve only to this member") {
		t.Errorf("reason %q", s.reason())
	}
}

// balanced returns an address for a member to listen on, and that of a load balancer which leads there.
func balanced(t testing.TB) (addr, balancer string) {
	t.Helper()
	addr = clustertest.RefusingAddr(t)
	l := nettest.Listen(t)
	var done sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		done.Wait()
	})
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
		from.Close()
	}
	done.Go(func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			to, err := nettest.Dial(t, addr)
			if err != nil {
				from.Close()
				continue
			}
			done.Go(func() { pass(to, from) })
			done.Go(func() { pass(from, to) })
		}
	})
	return addr, l.Addr().String()
}

// TestCommonFamilyFirst checks that a member advertises an address of the IP family that most
// members have.
func TestCommonFamilyFirst(t *testing.T) {
	parse := func(all ...string) (addrs []netip.AddrPort) {
		for _, a := range all {
			addrs = append(addrs, netip.MustParseAddrPort(a))
		}
		return addrs
	}
	const four, also4, six, also6 = "10.0.0.1:1", "10.0.0.2:1", "[2001:db8::1]:1", "[2001:db8::2]:1"
	for _, test := range []struct{ addrs, want []netip.AddrPort }{
		{nil, nil},
		{parse(six, four, also4), parse(four, also4, six)},
		{parse(four, six, also6), parse(six, also6, four)},
		{parse(six, four), parse(four, six)},
		{parse(six, also6), parse(six, also6)},
	} {
		got := slices.Clone(test.addrs)
		if sortCommonFamilyFirst(got); !slices.Equal(got, test.want) {
			t.Errorf("%v: %v, want %v", test.addrs, got, test.want)
		}
	}
}
