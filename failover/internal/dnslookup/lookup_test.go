package dnslookup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestForms checks how names are understood in the forms that people write.
func TestForms(t *testing.T) {
	for url, want := range map[string]string{
		"dns+http://payments.shop.svc:8080/v1":   "payments.shop.svc:8080 http://payments.shop.svc:8080/v1 payments.shop.svc:8080; 10.1.2.3:8080 http://10.1.2.3:8080/v1",
		"dns+https://payments.shop.svc":          "payments.shop.svc https://payments.shop.svc payments.shop.svc; 10.1.2.3:443 https://10.1.2.3:443",
		"DNS+HTTP://Payments.Shop.svc./":         "payments.shop.svc http://payments.shop.svc./ payments.shop.svc; 10.1.2.3:80 http://10.1.2.3:80/",
		"dns+redis://payments:6379/0?db=1":       "payments:6379 redis://payments:6379/0?db=1 payments:6379; 10.1.2.3:6379 redis://10.1.2.3:6379/0?db=1",
		"dns+payments:50051":                     "payments:50051 payments:50051 payments:50051; 10.1.2.3:50051 10.1.2.3:50051",
		"dns+payments":                           "payments payments payments; 10.1.2.3:443 10.1.2.3:443",
		"dns+dns:///payments:50051":              "payments:50051 payments:50051 payments:50051; 10.1.2.3:50051 10.1.2.3:50051",
		"dnssrv+http://_http._tcp.payments/v1":   "payments http://payments/v1 payments; 10.1.2.3:9999 http://10.1.2.3:9999/v1",
		"dnssrv+http://_http._tcp.payments:80/":  "payments:80 http://payments:80/ payments:80; 10.1.2.3:9999 http://10.1.2.3:9999/",
		"dnssrv+_grpc._tcp.payments.shop.svc.":   "payments.shop.svc payments.shop.svc. payments.shop.svc; 10.1.2.3:9999 10.1.2.3:9999",
		"dns+http://10.9.8.7/v1":                 "10.9.8.7:80 http://10.9.8.7:80/v1; literal",
		"dns+https://[2001:db8::1]:8443":         "[2001:db8::1]:8443 https://[2001:db8::1]:8443; literal",
		"dns+[::1]:50051":                        "[::1]:50051 [::1]:50051; literal",
		"http://payments":                        "does not begin with dns+ or dnssrv+",
		"dns+http://":                            "has no name",
		"dns+http://payments:http":               `invalid port ":http" after host`,
		"dns+payments:http":                      `has the port "http"; it must be a number from 1 to 65535`,
		"dns+http://payments:0":                  `has the port "0"; it must be a number from 1 to 65535`,
		"dns+redis://payments":                   "has no port",
		"dns+dns://10.0.0.10/payments:50051":     "names a DNS server, which only Config.DNS can do; write dns+dns:///name:port",
		"dnssrv+http://10.1.2.3":                 "has an IP address, which has no SRV records; use a name",
		"dns+http://bücher.example":              "has a name with characters beyond ASCII; replace pasted ones such as a long dash, and write letters as DNS has them, with xn--",
		"dns+pay/ments:1":                        "has a name with a space, a control character or one of /:+[]%@,?#; a URL with a path needs http:// or https:// before the name",
		"dns+" + strings.Repeat("a.", 130) + "b": "has a host name of over 254 bytes",
	} {
		n, err := Parse(url)
		if err != nil {
			if err.Error() != want {
				t.Errorf("%s: %v, want %s", url, err, want)
			}
			continue
		}
		show := func(s Server) string { return strings.TrimSpace(fmt.Sprint(s.Name, " ", s.URL, " ", s.Host)) }
		got := show(n.Direct) + "; literal"
		if !n.Literal {
			r := fixed{srv: []*net.SRV{{Target: "a", Port: 9999}}, addrs: map[string][]string{n.absolute: {"10.1.2.3"}, "a": {"10.1.2.3"}}}
			list, err := n.Servers(t.Context(), r, false)
			if err != nil || len(list) != 1 || list[0].Host != n.Direct.Host {
				t.Errorf("%s: %+v: %v", url, list, err)
				continue
			}
			list[0].Host = ""
			got = show(n.Direct) + "; " + show(list[0])
		}
		if got != want {
			t.Errorf("%s: %s, want %s", url, got, want)
		}
	}
}

// fixed is a Resolver with fixed results.
type fixed struct {
	srv    []*net.SRV
	addrs  map[string][]string
	fails  string // the network for which lookups fail
	broken string // the host for which they fail
	denies string // the network for which queries are refused, which a lookup of both families hides
	asked  func(host string)
}

func (f fixed) LookupNetIP(_ context.Context, network, host string) (list []netip.Addr, err error) {
	if f.asked != nil && network == "ip" {
		f.asked(host)
	}
	if host == f.broken || f.fails != "" && (network == f.fails || network == "ip") {
		return nil, &net.DNSError{Err: "server misbehaving", Name: host, IsTemporary: true}
	}
	if network == f.denies {
		return nil, &net.DNSError{Err: "server misbehaving", Name: host}
	}
	if network == "ip" && f.denies != "" {
		network = map[string]string{"ip4": "ip6", "ip6": "ip4"}[f.denies]
	}
	for _, a := range f.addrs[host] {
		if ip := netip.MustParseAddr(a); network == "ip" || ip.Unmap().Is4() == (network == "ip4") {
			list = append(list, ip)
		}
	}
	if len(list) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return list, nil
}

func (f fixed) LookupSRV(context.Context, string, string, string) (string, []*net.SRV, error) {
	return "", slices.Clone(f.srv), nil
}

// A refused query for the family in use is a failed lookup, whatever the other family's answer is.
func TestRefusalIsAFailedLookup(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []string
		denies        string
		fails         bool
	}{
		"IPv4":                     {[]string{"127.0.0.1"}, []string{"127.0.0.1"}, "ip4", true},
		"IPv6":                     {[]string{"::1"}, []string{"::1"}, "ip6", true},
		"the other family answers": {[]string{"127.0.0.1"}, []string{"127.0.0.1", "::1"}, "ip4", true},
		"the name has gone":        {[]string{"127.0.0.1"}, nil, "ip6", false},
	} {
		n, err := Parse("dns+http://a.")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.Servers(t.Context(), fixed{addrs: map[string][]string{"a.": c.before}}, false); err != nil {
			t.Fatal(err)
		}
		list, err := n.Servers(t.Context(), fixed{addrs: map[string][]string{"a.": c.after}, denies: c.denies}, false)
		if len(list) > 0 || failed(err) != c.fails {
			t.Errorf("%s: got %v and %v", name, list, err)
		}
	}
}

func TestRefusalKeepsTheTargetsOfSRVRecords(t *testing.T) {
	for _, denies := range []string{"ip4", "ip6"} {
		n, err := Parse("dnssrv+http://_http._tcp.svc.")
		if err != nil {
			t.Fatal(err)
		}
		r := fixed{srv: []*net.SRV{{Target: "a.", Port: 80}, {Target: "b.", Port: 80}}, addrs: map[string][]string{"a.": {"127.0.0.1"}, "b.": {"::1"}}}
		for _, r.denies = range []string{"", denies} {
			if list, err := n.Servers(t.Context(), r, true); len(list) != 2 {
				t.Errorf("while %q is refused: got %v and %v", r.denies, list, err)
			}
		}
	}
}

// TestFamilies checks that servers with an address of each family do not count twice, and that the
// failure of one family's lookup does not look as if all servers had been replaced.
func TestFamilies(t *testing.T) {
	n, err := Parse("dns+http://a.")
	if err != nil {
		t.Fatal(err)
	}
	four, six := []string{"127.0.0.1", "127.0.0.2"}, []string{"::1", "::2", "::3"}
	for i, tc := range []struct {
		addrs []string
		fails string
		want  string
	}{
		{six, "ip4", "[::1]:80 [::2]:80 [::3]:80"}, // any first result is better than none
		{slices.Concat(four, six[:1]), "", "[::1]:80"},
		{four, "ip6", "a.: server misbehaving"},
		{four, "", "127.0.0.1:80 127.0.0.2:80"},
		{slices.Concat(four, six), "ip6", "127.0.0.1:80 127.0.0.2:80"},
		{six, "ip4", "a.: server misbehaving"},
		{[]string{"127.0.0.2", "::ffff:127.0.0.1", "127.0.0.2"}, "", "127.0.0.1:80 127.0.0.2:80"},
		{nil, "", "a.: no such host"},
	} {
		var got []string
		list, err := n.Servers(t.Context(), fixed{addrs: map[string][]string{"a.": tc.addrs}, fails: tc.fails}, false)
		if err != nil {
			got = append(got, strings.TrimPrefix(err.Error(), "lookup "))
		}
		for _, s := range list {
			got = append(got, s.Name)
		}
		if s := strings.Join(got, " "); s != tc.want && !(i == 1 && !hasRoute(netip.IPv6Loopback())) {
			t.Errorf("%d: %v is %s, want %s", i, tc.addrs, s, tc.want)
		}
	}
	addrs := func(n int, base string) (list []netip.Addr) {
		for range n {
			list = append(list, netip.MustParseAddr(base))
		}
		return list
	}
	for _, tc := range []struct {
		in           family
		four, six    int
		only4, only6 bool
		want         family
	}{
		{unknown, 3, 3, false, false, ipv4},
		{unknown, 3, 4, false, false, ipv6},
		{ipv4, 3, 4, false, false, ipv4},
		{ipv4, 3, 7, false, false, ipv6},
		{ipv6, 4, 3, false, false, ipv6},
		{ipv6, 7, 3, false, false, ipv4},
		{ipv6, 3, 7, true, false, ipv4},
		{unknown, 7, 3, false, true, ipv6},
		{ipv4, 0, 1, true, false, ipv6},
	} {
		reaches := func(ip netip.Addr) bool { return ip.Is4() && !tc.only6 || ip.Is6() && !tc.only4 }
		if got := tc.in.next(addrs(tc.four, "127.0.0.1"), addrs(tc.six, "::1"), reaches); got != tc.want {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}

// TestSearchDomains checks the fallback queries after the lookup of both families fails. With
// search domains, the addresses of one family may belong to another name than the one whose query
// failed.
func TestSearchDomains(t *testing.T) {
	both := []string{"127.0.0.1", "::1"}
	for _, tc := range []struct {
		host  string
		in    family
		fails string
		want  string
	}{
		{"a", unknown, "ip6", "127.0.0.1"},
		{"a", unknown, "ip4", "error"}, // ::1 may be that of a wildcard
		{"a.", unknown, "ip4", "::1"},
		{"a", ipv4, "ip4", "error"},
		{"a", ipv6, "ip4", "::1"},
		{"a", ipv6, "ip6", "error"},
	} {
		four, six, err := addresses(t.Context(), fixed{addrs: map[string][]string{tc.host: both}, fails: tc.fails}, tc.host, tc.in)
		got := "error"
		if err == nil {
			got = fmt.Sprint(slices.Concat(four, six)[0])
		}
		if got != tc.want {
			t.Errorf("%+v: %s", tc, got)
		}
	}
}

// TestUnreachedFamily checks that lookups switch to the other IP family if the one in use is
// unreachable.
func TestUnreachedFamily(t *testing.T) {
	n, err := Parse("dns+http://a")
	if err != nil {
		t.Fatal(err)
	}
	r := fixed{addrs: map[string][]string{"a": {"127.0.0.1", "::1"}}}
	for _, want := range []string{"127.0.0.1:80", "[::1]:80", "127.0.0.1:80"} {
		if list, err := n.Servers(t.Context(), r, false); err != nil || len(list) != 1 || list[0].Name != want && hasRoute(netip.IPv6Loopback()) {
			t.Errorf("%+v, %v; want %s", list, err, want)
		}
		n.Unreached()
	}
	r.addrs["a"] = r.addrs["a"][:1]
	if list, err := n.Servers(t.Context(), r, false); err != nil || list[0].Name != "127.0.0.1:80" {
		t.Errorf("the only family: %+v, %v", list, err)
	}
}

// TestSRV checks priorities, weights and ports, that targets are not looked up each time, and that
// one whose lookup fails stays where it was, unlike one that no longer exists.
func TestSRV(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		n, err := Parse("dnssrv+http://_http._tcp.payments/v1")
		if err != nil {
			t.Fatal(err)
		}
		lookups := make(chan string, 100)
		r := fixed{
			srv: []*net.SRV{
				{Target: "b", Port: 81, Priority: 10, Weight: 30}, {Target: "a", Port: 80, Priority: 10, Weight: 10},
				{Target: "c", Port: 82, Priority: 20}, {Target: ".", Port: 83}, {Target: "d"}, {Target: "a", Port: 80, Priority: 30},
			},
			addrs: map[string][]string{"a": {"10.0.0.1"}, "b": {"10.0.0.2"}, "c": {"2001:db8::3"}},
			asked: func(host string) { lookups <- host },
		}
		step := func(again bool, asked int, want string) {
			t.Helper()
			list, err := n.Servers(t.Context(), r, again)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, s := range list {
				got = append(got, fmt.Sprintf("%s/%d/%.2f", s.URL, s.Priority, s.Weight))
			}
			slices.Sort(got)
			if s := strings.Join(got, " "); s != want || len(lookups) != asked {
				t.Errorf("found %s by %d lookups, want %s by %d", s, len(lookups), want, asked)
			}
			for len(lookups) > 0 {
				<-lookups
			}
		}
		const all = "http://10.0.0.1:80/v1/0/0.50 http://10.0.0.2:81/v1/0/1.50 http://[2001:db8::3]:82/v1/1/1.00"
		step(false, 3, all)
		step(false, 0, all)
		r.addrs["a"], r.broken = []string{"10.0.0.0"}, "b"
		step(true, 3, strings.Replace(all, "10.0.0.1:", "10.0.0.0:", 1))
		time.Sleep(targetTTL)
		step(false, 3, strings.Replace(all, "10.0.0.1:", "10.0.0.0:", 1))
		r.addrs["b"], r.broken = nil, ""
		step(true, 3, "http://10.0.0.0:80/v1/0/1.00 http://[2001:db8::3]:82/v1/1/1.00")
	})
}

// An answer that lacks the known servers counts, even if another query of the same lookup fails.
func TestAnswerBesideAFailedQuery(t *testing.T) {
	const srv = "dnssrv+http://_http._tcp.payments"
	toA, toB := []*net.SRV{{Target: "a", Port: 80}}, []*net.SRV{{Target: "b", Port: 80}}
	for name, c := range map[string]struct {
		url   string
		later []fixed
	}{
		"IPv6 queries fail":                    {"dns+http://a", []fixed{{fails: "ip6"}}},
		"the lookup of a new target fails":     {srv, []fixed{{srv: toB, broken: "b"}}},
		"that of a target which returns fails": {srv, []fixed{{}, {srv: toA, broken: "a"}}},
	} {
		n, err := Parse(c.url)
		if err != nil {
			t.Fatal(err)
		}
		if list, err := n.Servers(t.Context(), fixed{srv: toA, addrs: map[string][]string{"a": {"10.0.0.1"}}}, true); len(list) != 1 {
			t.Fatalf("%s: at first %v, %v", name, list, err)
		}
		for i, r := range c.later {
			if list, err := n.Servers(t.Context(), r, true); len(list) > 0 || i == 0 && failed(err) {
				t.Errorf("%s: lookup %d returns %v, %v; want no servers", name, i, list, err)
			}
		}
	}
}

// TestNetResolver checks that a net.Resolver behaves as this package expects.
func TestNetResolver(t *testing.T) {
	dns := dnstest.Listen(t)
	dns.Set("payments.test.", "127.0.0.3", "127.0.0.2", "::1")
	dns.Set("_http._tcp.payments.test.", &net.SRV{Target: "a.payments.test.", Port: 8080, Weight: 1})
	dns.Set("a.payments.test.", "127.0.0.4")
	for url, want := range map[string]string{
		"dns+http://payments.test.":               "127.0.0.2:80 127.0.0.3:80",
		"dnssrv+http://_http._tcp.payments.test.": "127.0.0.4:8080",
	} {
		n, err := Parse(url)
		if err != nil {
			t.Fatal(err)
		}
		list, err := n.Servers(t.Context(), dns.Resolver(), false)
		var got []string
		for _, s := range list {
			got = append(got, s.Name)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %q, %v; want %s", url, got, err, want)
		}
		dns.Fail(true)
		if list, err := n.Servers(t.Context(), dns.Resolver(), true); err == nil {
			t.Errorf("%s: found %v while lookups fail", url, list)
		}
		dns.Fail(false)
	}
	n, err := Parse("dns+http://nobody.test.")
	if err != nil {
		t.Fatal(err)
	}
	if list, err := n.Servers(t.Context(), dns.Resolver(), false); err == nil || failed(err) {
		t.Errorf("a name that does not exist: %v, %v", list, err)
	}
}
