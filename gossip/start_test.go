package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestRequiredSeedsAreWaitedFor checks that a member with RequireSeeds waits until DNS knows the
// seeds and until they listen.
func TestRequiredSeedsAreWaitedFor(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testRequiredSeedsAreWaitedFor)
}

func testRequiredSeedsAreWaitedFor(t testing.TB) {
	a := join(t, Config{})
	host, port, err := net.SplitHostPort(a.Addr())
	if err != nil {
		t.Fatal(err)
	}
	r := &lateNames{after: 2, ip: netip.MustParseAddr(host)}
	b := join(t, Config{Seeds: []string{"dns+shop:" + port}, resolver: r, RequireSeeds: true, JoinTimeout: waitTimeout, RejoinInterval: -1})
	if n := len(b.Members()); n != 2 {
		t.Errorf("%d members, want 2", n)
	}
}

// TestSeedsBehindDeadNameServer checks that a member finds others, also while Join is waiting, if each of its
// look-ups takes the 5 s after which a resolver gives up the first name server and asks the second.
func TestSeedsBehindDeadNameServer(t *testing.T) {
	for _, s := range []string{"dns+shop:7960", "dnssrv+_g._udp.shop"} {
		t.Run(s, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				ctx := network.With(t.Context(), nettest.NewVirtual(1).Open)
				c := Config{Cluster: "test", AllowPlaintext: true, Logger: slog.New(slog.DiscardHandler)}
				f := &fleet{}
				defer f.close(t)
				for _, bind := range []string{"10.0.0.1:7960", "10.0.0.2:7960"} {
					c.Bind = bind
					m, err := joinOpen(ctx, c)
					if err != nil {
						t.Fatal(err)
					}
					f.members = append(f.members, m)
					c.Seeds, c.RequireSeeds, c.JoinTimeout = []string{s}, true, 40*time.Second
					c.resolver = secondServer{names{
						a:   map[string][]string{"shop": {"10.0.0.1"}, "gone": {"10.0.0.9"}},
						srv: map[string][]*net.SRV{"_g._udp.shop": {{Target: "gone", Port: 7960}, {Target: "gone", Port: 7961}, {Target: "shop", Port: 7960}}},
					}}
				}
			})
		})
	}
}

// secondServer is a resolver whose first name server is dead.
type secondServer struct{ names }

func (s secondServer) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if !sleep(ctx, 5200*time.Millisecond) {
		return nil, ctx.Err()
	}
	return s.names.LookupNetIP(ctx, network, host)
}

func (s secondServer) LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error) {
	if !sleep(ctx, 5200*time.Millisecond) {
		return "", nil, ctx.Err()
	}
	return s.names.LookupSRV(ctx, service, proto, name)
}

// TestFleetStartsAtOnce starts members at the same time that are each other's seeds, so most are
// asked before they listen. Here a member that does not listen yet does not respond for 5 s, as
// behind a firewall.
func TestFleetStartsAtOnce(t *testing.T) {
	for _, required := range []bool{true, false} {
		t.Run(fmt.Sprintf("required=%v", required), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				const n = 8
				f := &fleet{net: nettest.NewVirtual(1)}
				c := Config{Cluster: "test", AllowPlaintext: true, RequireSeeds: required, Logger: slog.New(slog.DiscardHandler)}
				for i := range n {
					c.Seeds = append(c.Seeds, fmt.Sprintf("10.0.0.%d:7960", i+1))
				}
				began := time.Now()
				joined := make(chan *opened)
				for i := range n {
					c := c
					c.Bind = c.Seeds[i]
					time.AfterFunc(time.Duration(i)*10*time.Millisecond, func() {
						m, err := joinOpen(network.With(t.Context(), f.net.Open), c)
						if err != nil {
							t.Error(err)
						}
						joined <- m
					})
				}
				for range n {
					if m := <-joined; m != nil {
						f.members = append(f.members, m)
					}
				}
				f.until(t, "complete lists", 2*time.Second-time.Since(began), f.complete(n))
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("it took them %v", took)
				}
				f.close(t)
			})
		})
	}
}

// TestPaceOfRounds checks that the first rounds follow each other closely, even if the member has
// found others. When members start at the same time, some meet in pairs before the rest listens,
// and they would stay apart until the next round.
func TestPaceOfRounds(t *testing.T) {
	const joinTimeout = 3 * time.Second
	for _, test := range []struct {
		name     string
		company  bool // there are other members from the first round on
		interval time.Duration
		early    int              // minimum number of rounds within joinTimeout
		late     [2]time.Duration // range of the time between two rounds in the long run; 0: there are no more rounds
	}{
		{"alone", false, 30 * time.Second, 5, [2]time.Duration{standaloneRoundDelay / 2, standaloneRoundDelay * 2}},
		{"in company", true, 30 * time.Second, 3, [2]time.Duration{15 * time.Second, time.Minute}},
		{"alone, only at Join", false, -1, 5, [2]time.Duration{}},
		{"in company, only at Join", true, -1, 1, [2]time.Duration{}},
	} {
		t.Run(test.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				began := time.Now()
				var at []time.Duration
				j := &joiner{
					until: began.Add(joinTimeout), seeds: []seed{{"10.0.0.1:1", "10.0.0.1", 1}}, interval: test.interval,
					own:   func() func(netip.AddrPort) bool { return notOwn },
					known: func(netip.AddrPort) bool { return false },
					alone: func() bool { return !test.company },
					ipv4:  func() bool { return true },
					join:  func(netip.AddrPort) error { return errors.New("refused") },
					after: func(round) { at = append(at, time.Since(began)) },
				}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				j.run(ctx)
				early := 0
				for i, d := range at {
					if d < joinTimeout {
						early++
					}
					if gap := d - at[max(i-1, 0)]; d > 3*time.Minute && (gap < test.late[0] || gap > test.late[1]) {
						t.Errorf("%v after the round before, want %v", gap, test.late)
					}
				}
				if early < test.early || (test.late[1] > 0) != (at[len(at)-1] > 3*time.Minute) {
					t.Errorf("%d early rounds, want %d; all: %v", early, test.early, at)
				}
			})
		})
	}
}

// TestMembersOfTwoFamilies checks that a member does not exchange lists with the others in every round only
// because their name also leads to their IPv6 addresses. It asks there as long as it is alone.
func TestMembersOfTwoFamilies(t *testing.T) {
	met := map[netip.AddrPort]bool{netip.MustParseAddrPort("10.0.0.1:7960"): true, netip.MustParseAddrPort("10.0.0.2:7960"): true}
	for _, alone := range []bool{true, false} {
		j := &joiner{
			seeds: []seed{{"dns+shop:7960", "shop", 7960}}, ipv4: func() bool { return true },
			resolver: names{a: map[string][]string{"shop": {"10.0.0.1", "fd00::1", "10.0.0.2", "fd00::2"}}},
			own:      func() func(netip.AddrPort) bool { return notOwn },
			known:    func(a netip.AddrPort) bool { return !alone && met[a] },
			alone:    func() bool { return alone },
			join:     func(netip.AddrPort) error { return errors.New("network is unreachable") },
		}
		r := j.round(t.Context(), time.Second)
		j.joins.Wait()
		if (r.tried > 0) != alone || (r.err != nil) != alone {
			t.Errorf("alone %v: asked at %d addresses, %v", alone, r.tried, r.err)
		}
	}
}

// TestJoinTimeoutHoldsForLookups checks that one deadline limits all of Join, even if a DNS server
// does not respond.
func TestJoinTimeoutHoldsForLookups(t *testing.T) {
	silent := names{a: map[string][]string{"shop": {"hang"}}}
	for _, test := range []struct {
		timeout, deadline, want time.Duration
		required                bool
	}{
		{timeout: 0, want: 3 * time.Second, required: true},
		{timeout: 500 * time.Millisecond, want: 500 * time.Millisecond},
		{timeout: 500 * time.Millisecond, want: 500 * time.Millisecond, required: true},
		{timeout: time.Minute, deadline: time.Second, want: time.Second, required: true},
		{timeout: -1, want: 0},
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				log := &lines{}
				ctx := network.With(t.Context(), nettest.NewVirtual(1).Open)
				if test.deadline > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, test.deadline)
					defer cancel()
				}
				began := time.Now()
				m, err := joinOpen(ctx, Config{
					Cluster: "test", Bind: "0.0.0.0:7960", AllowPlaintext: true, Seeds: []string{"dns+shop:7960"}, resolver: silent,
					JoinTimeout: test.timeout, RequireSeeds: test.required, Logger: slog.New(slog.NewTextHandler(log, nil)),
				})
				took := time.Since(began)
				if _, ok := errors.AsType[*ConfigError](err); ok {
					t.Skip("this host has no address to tell")
				}
				const closing = 10 * time.Millisecond // to stop what Join has started, if it fails
				if took < test.want || took > test.want+closing || errors.Is(err, ErrNoSeed) != test.required {
					t.Errorf("%v after %v, want it after %v", err, took, test.want)
				}
				if log.count("msg=\"gossip: started\"") != 1 || !strings.Contains(log.String(), "chosen=\"by the ") {
					t.Errorf("no address in the log:\n%s", log)
				}
				var f fleet
				if m != nil {
					f.members = append(f.members, m)
				}
				f.close(t)
			})
		})
	}
}

func notOwn(netip.AddrPort) bool { return false }
