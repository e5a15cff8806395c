package gossip

import (
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/memberlistlog"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// use makes a member use services with the given ratio of their budgets.
func use(c *opened, services int, ratio float64) {
	for i := range services {
		name := fmt.Sprintf("a-service-with-a-long-name-%02d", i)
		owner := upstream.Resolve(c, name).AddGroup(false)
		retry.NewBudget(retry.BudgetConfig{Service: name, Cluster: owner})
		owner.ReconfigureBudget(budget.Rules{Ratio: ratio})
	}
}

// TestProbe checks that Probe finds no fault in a healthy cluster, reports differing policies even
// if they need several datagrams, and finds a path that carries only small datagrams.
func TestProbe(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 4, 1)
		f.until(t, "complete lists", 3*time.Minute, f.complete(4))
		observer, odd := f.members[0], f.members[2]
		const services = 60
		for _, m := range f.members[1:] {
			use(m, services, .1)
		}
		time.Sleep(tick)
		p := diagnostics.Of(observer).Probe(t.Context())
		if len(p.Unreachable)+len(p.PolicyDrift) > 0 || len(p.Ahead) != 3 {
			t.Errorf("where all is well: %+v", p)
		}
		for member, ahead := range p.Ahead {
			if ahead.Abs() > 5*time.Millisecond {
				t.Errorf("the clock of %s is ahead by %v, although it is the same", member, ahead)
			}
		}
		use(odd, services, .2)
		p = diagnostics.Of(observer).Probe(t.Context())
		if len(p.Unreachable) > 0 || len(p.PolicyDrift) != services {
			t.Fatalf("%d services, want %d; unreachable: %+v", len(p.PolicyDrift), services, p.Unreachable)
		}
		if d := p.PolicyDrift[7]; d.Service != "a-service-with-a-long-name-07" || d.Members != 1 || !reflect.DeepEqual(d.Odd, []string{odd.name}) || !reflect.DeepEqual(d.Settings, []string{"Budget"}) {
			t.Errorf("got %+v", d)
		}
		f.net.Narrow(odd.Addr(), 1000)
		if p = diagnostics.Of(observer).Probe(t.Context()); len(p.Unreachable) != 1 {
			t.Fatalf("through a tunnel: %+v", p.Unreachable)
		}
		if want := (diagnostics.Unreachable{Member: odd.name, Addr: odd.Addr(), Protocol: "udp", Bytes: p.Unreachable[0].Bytes}); p.Unreachable[0] != want || want.Bytes < 1200 || len(p.PolicyDrift) != services {
			t.Errorf("through a tunnel: %+v and %d services, want %+v and %d", p.Unreachable, len(p.PolicyDrift), want, services)
		}
		f.net.Narrow(odd.Addr(), maxDatagram)
		f.net.Refuse(observer.Addr())
		p = diagnostics.Of(observer).Probe(t.Context())
		if len(p.Unreachable) != 3 || p.Unreachable[0].Protocol != "tcp" || !p.Unreachable[0].Inbound {
			t.Errorf("nobody can connect to this member: %+v", p.Unreachable)
		}
		f.net.Split(odd.Addr())
		p = diagnostics.Of(observer).Probe(t.Context())
		want := []diagnostics.Unreachable{{Member: odd.name, Protocol: "tcp"}, {Member: odd.name, Protocol: "udp"}}
		for _, w := range want {
			if !slices.ContainsFunc(p.Unreachable, func(u diagnostics.Unreachable) bool {
				return u.Member == w.Member && u.Protocol == w.Protocol && !u.Inbound && u.Bytes == 0 && u.Error != ""
			}) {
				t.Errorf("cut off: %+v lacks %+v", p.Unreachable, w)
			}
		}
	})
}

// TestProbeSameHost checks that members on other hosts are asked whether they reach the other member on this
// host, by TCP and by UDP, and that members on this host are not.
func TestProbeSameHost(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 3, 1)
		beside := f.members[0]
		observer, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
			Cluster: "test", Bind: "10.0.0.1:7961", AllowPlaintext: true, Seeds: []string{beside.Addr()}, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		f.members = append(f.members, observer)
		f.until(t, "complete lists", 3*time.Minute, f.complete(4))
		inbound := func(protocol string) (all []diagnostics.Unreachable) {
			for _, m := range f.members[1:3] {
				all = append(all, diagnostics.Unreachable{Member: m.name, Addr: m.Addr(), Protocol: protocol, Inbound: true, To: beside.name})
			}
			slices.SortFunc(all, func(a, b diagnostics.Unreachable) int { return strings.Compare(a.Member, b.Member) })
			return all
		}
		for _, test := range []struct {
			what  string
			close func()
			want  []diagnostics.Unreachable
		}{
			{"all is open", func() {}, nil},
			{"UDP is closed", func() { f.net.Narrow(beside.Addr(), 0) }, inbound("udp")},
			{"TCP is closed", func() { f.net.Refuse(beside.Addr()) }, inbound("tcp")},
		} {
			test.close()
			got := slices.DeleteFunc(diagnostics.Of(observer).Probe(t.Context()).Unreachable, func(u diagnostics.Unreachable) bool { return u.To == "" })
			if !slices.Equal(got, test.want) {
				t.Errorf("%s: got %+v\nwant %+v", test.what, got, test.want)
			}
		}
	})
}

// TestProbeCompares checks that Probe distinguishes a member that only this one cannot reach from
// one that no member can reach.
func TestProbeCompares(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 4, 1)
		f.until(t, "complete lists", 3*time.Minute, f.complete(4))
		observer, other := f.members[0], f.members[3]
		for _, test := range []struct {
			what   string
			close  func()
			others bool
		}{
			{"only from here", func() { f.net.Cut(observer.Addr(), other.Addr()) }, true},
			{"from everywhere", func() { f.net.Split(other.Addr()) }, false},
		} {
			test.close()
			p := diagnostics.Of(observer).Probe(t.Context())
			if len(p.Unreachable) != 2 {
				t.Fatalf("%s: %+v, want TCP and UDP", test.what, p.Unreachable)
			}
			for _, u := range p.Unreachable {
				if u.Member != other.name || u.OthersReach != test.others {
					t.Errorf("%s: got %+v, want others to reach it: %v", test.what, u, test.others)
				}
			}
		}
	})
}

// TestProbeFillsDatagrams checks that Probe notices a path that takes one byte less than the largest
// datagram of gossip, and no fault if it takes just that. The members must not log an error about it.
func TestProbeFillsDatagrams(t *testing.T) {
	for _, name := range []string{"shop", strings.Repeat("x", maxClusterName)} {
		virtualtime.Test(t, func(t *testing.T) {
			paths, log := nettest.NewVirtual(1), &lines{}
			var all []*opened
			for i := range 2 {
				m, err := joinOpen(network.With(t.Context(), paths.Open), Config{
					Cluster: name, Bind: fmt.Sprintf("10.0.0.%d:7960", i+1), Keys: [][]byte{make([]byte, 32)},
					Seeds: []string{"10.0.0.1:7960"}, Logger: slog.New(slog.NewTextHandler(log, nil)),
				})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() {
					if err := m.Close(); err != nil {
						t.Error(err)
					}
				})
				all = append(all, m)
			}
			time.Sleep(5 * time.Second)
			for most, want := range map[int]int{maxDatagram: 0, maxDatagram - 1: 1} {
				paths.Narrow(all[0].Addr(), most)
				if p := diagnostics.Of(all[1]).Probe(t.Context()); len(p.Unreachable) != want {
					t.Errorf("with datagrams of at most %d bytes: %+v", most, p)
				}
			}
			time.Sleep(time.Second)
			if log.count("level=ERROR") > 0 {
				t.Errorf("members complain about Probe:\n%s", log)
			}
		})
	}
}

// TestProbeSeeds checks that Probe names the seeds at which no member of the cluster responds, and
// why, but no addresses at which a member is not reached anyway.
func TestProbeSeeds(t *testing.T) {
	nettest.OnLoopback(t, testProbeSeeds)
}

func testProbeSeeds(t testing.TB) {
	key := Config{Keys: [][]byte{make([]byte, 32)}}
	a, elsewhere := join(t, key), join(t, Config{Cluster: "staging", Keys: key.Keys})
	_, port, err := net.SplitHostPort(a.Addr())
	if err != nil {
		t.Fatal(err)
	}
	key.Seeds = []string{"dns+shop:" + port, elsewhere.Addr()}
	key.resolver = names{a: map[string][]string{"shop": {"127.0.0.1", "::1"}}}
	b := join(t, key)
	b.waitMembers(t, 2)
	if p := diagnostics.Of(b).Probe(t.Context()); len(p.Seeds) != 1 || p.Seeds[0].Addr != elsewhere.Addr() || memberlistlog.Classify(p.Seeds[0].Error) != memberlistlog.HungUp {
		t.Errorf("got %+v, want only %s", p.Seeds, elsewhere.Addr())
	}
}

// TestComparePolicies checks which members are said to differ, and in what.
func TestComparePolicies(t *testing.T) {
	usual := coord.PolicyHashes{All: 5, Group: 1, Budget: 2, Breakers: 3}
	odd := coord.PolicyHashes{All: 4, Group: 9, Budget: 2, Breakers: 8}
	say := func(p coord.PolicyHashes) []wire.PolicyOf { return []wire.PolicyOf{{Service: "pay", PolicyHashes: p}} }
	for name, test := range map[string]struct {
		members map[string][]wire.PolicyOf // those that run nightly have names that begin with n
		want    []diagnostics.Drift
	}{
		"nobody":         {},
		"one":            {members: map[string][]wire.PolicyOf{"a": say(odd)}},
		"the same":       {members: map[string][]wire.PolicyOf{"a": say(odd), "b": say(odd)}},
		"no policy":      {members: map[string][]wire.PolicyOf{"a": say(odd), "b": say(coord.PolicyHashes{})}},
		"other services": {members: map[string][]wire.PolicyOf{"a": say(odd), "b": {{Service: "mail", PolicyHashes: usual}}}},
		"one differs": {
			members: map[string][]wire.PolicyOf{"a": say(odd), "b": say(usual), "c": say(usual)},
			want:    []diagnostics.Drift{{Service: "pay", Members: 1, Odd: []string{"a"}, Policy: "00000005", Settings: []string{"Endpoints", "Retry", "DrainOver", "Breaker"}}},
		},
		"one each": {
			members: map[string][]wire.PolicyOf{"a": say(odd), "b": say(usual)},
			want:    []diagnostics.Drift{{Service: "pay", Members: 1, Odd: []string{"b"}, Policy: "00000004", Settings: []string{"Endpoints", "Retry", "DrainOver", "Breaker"}}},
		},
		"two programs": {members: map[string][]wire.PolicyOf{"a": say(odd), "b": say(odd), "n1": say(usual), "n2": say(usual)}},
		"two programs, and replicas of both differ": {
			members: map[string][]wire.PolicyOf{"a": say(odd), "b": say(usual), "n1": say(usual), "n2": say(usual), "n3": say(odd)},
			want: []diagnostics.Drift{
				{Service: "pay", Members: 1, Odd: []string{"b"}, Policy: "00000004", Settings: []string{"Endpoints", "Retry", "DrainOver", "Breaker"}},
				{Service: "pay", Program: "nightly", Members: 1, Odd: []string{"n3"}, Policy: "00000005", Settings: []string{"Endpoints", "Retry", "DrainOver", "Breaker"}},
			},
		},
	} {
		var members []diagnostics.Member
		for name := range test.members {
			m := diagnostics.Member{Name: name}
			if name[0] == 'n' {
				m.Program = "nightly"
			}
			members = append(members, m)
		}
		if got := comparePolicies(test.members, members); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %+v\nwant %+v", name, got, test.want)
		}
	}
}
