package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestMove checks that the other members learn a member's new address at once.
func TestMove(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testMove)
}

func testMove(t testing.TB) {
	all := []*hooked{join(t, Config{})}
	for range 2 {
		all = append(all, join(t, Config{Bind: "0.0.0.0:0", Advertise: "127.0.0.1", AllowPlaintext: true, Seeds: []string{all[0].Addr()}}))
	}
	for _, m := range all {
		m.waitMembers(t, 3)
	}
	moved := all[2]
	to := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), moved.advertisedAddr().Port())
	began := time.Now()
	moved.changeAddress(t.Context(), to, "by the test")
	clustertest.Poll(t, "the new address", func() bool {
		n := 0
		for _, m := range all {
			for _, other := range m.Members() {
				if other.Addr == to.String() && len(m.Members()) == 3 {
					n++
				}
			}
		}
		return n == 3
	})
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("it took %v", took)
	}
	if err := moved.Leave(t.Context()); err != nil {
		t.Error(err)
	}
	all[0].waitMembers(t, 2)
}

// TestMoveEndsSuspicion changes a member's address after an outage of its network, while it
// suspects its peer. The peer is alive, and must stay on the member's list when the suspicion
// times out.
func TestMoveEndsSuspicion(t *testing.T) {
	nettest.SkipUnderRace(t)
	// The shortest outage may cause no suspicion, and in the longest one it may time out.
	for outage := time.Second; outage <= 6*time.Second; outage += time.Second {
		t.Run(outage.String(), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				f := launch(t, 1, 1)
				moved, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
					Cluster: "test", Bind: "0.0.0.0:7961", Advertise: "10.0.0.2", AllowPlaintext: true,
					Seeds: []string{f.members[0].Addr()}, Logger: slog.New(slog.DiscardHandler),
				})
				if err != nil {
					t.Fatal(err)
				}
				f.members = append(f.members, moved)
				f.until(t, "complete lists", time.Minute, f.complete(2))

				f.net.Split(f.members[0].Addr())
				time.Sleep(outage)
				f.net.Split()
				moved.changeAddress(t.Context(), netip.MustParseAddrPort("10.0.0.3:7961"), "by the test")

				time.Sleep(time.Minute) // longer than any suspicion timeout in a cluster of two
				if got := len(moved.Members()); got != 2 {
					t.Fatalf("the member that has moved lists %d members, want itself and its peer", got)
				}
				f.until(t, "complete lists again", time.Minute, f.complete(2))
			})
		})
	}
}

// inNetwork runs the calling test in a process with a network of its own. It returns a function there that runs the command ip, and nil in
// the caller.
func inNetwork(t *testing.T) (ip func(args string)) {
	t.Helper()
	const inside = "GOSSIP_TEST_INSIDE"
	if os.Getenv(inside) == "" {
		cmd := exec.CommandContext(t.Context(), "unshare", "-n", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), inside+"=1")
		var out []byte
		ended := make(chan error, 1)
		go func() { // at once, since the process need not wait for the tests that are not parallel
			var err error
			out, err = cmd.CombinedOutput()
			ended <- err
		}()
		t.Parallel()
		switch err := <-ended; {
		case !strings.Contains(string(out), "=== RUN"):
			t.Skipf("needs root, and the tools unshare and ip: %v: %s", err, out)
		case err != nil:
			t.Errorf("%s", out)
		}
		return nil
	}
	return func(args string) {
		t.Helper()
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Skipf("ip %s: %v: %s", args, err, out)
		}
	}
}

// lateName is a resolver for a name that does not exist at first.
type lateName struct {
	names
	there atomic.Bool
}

func (l *lateName) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if !l.there.Load() {
		return nil, errors.New("no such host")
	}
	return l.names.LookupNetIP(ctx, network, host)
}

// TestNameComesLater starts members in containers as Docker Swarm makes them: one network is that of the service, whose name exists only
// once replicas run, and the default route leads to another one. They take the address of the first one as soon as the name leads there.
func TestNameComesLater(t *testing.T) {
	ip := inNetwork(t)
	if ip == nil {
		return
	}
	ip("link set lo up")
	for name, addr := range map[string]string{"eth0": "10.77.0.1/24", "eth1": "172.18.0.3/16"} {
		ip("link add " + name + " type veth peer name to" + name)
		ip("link set to" + name + " up")
		ip("link set " + name + " up")
		ip("addr add " + addr + " dev " + name)
	}
	ip("route add default via 172.18.0.1 dev eth1")
	name := &lateName{names: names{a: map[string][]string{"tasks.shop": {"10.77.0.1"}}}}
	var all []*hooked
	for _, bind := range []string{":7960", ":7961"} {
		all = append(all, join(t, Config{Bind: bind, AllowPlaintext: true, Seeds: []string{"dns+tasks.shop:7960", "dns+tasks.shop:7961"}, resolver: name}))
	}
	at := func(addr string, members int) bool {
		for _, m := range all {
			if host, _, _ := net.SplitHostPort(m.Addr()); host != addr || len(m.Members()) != members {
				return false
			}
		}
		return true
	}
	if !at("172.18.0.3", 1) {
		t.Fatalf("at first they are at %s and %s", all[0].Addr(), all[1].Addr())
	}
	name.there.Store(true)
	clustertest.Poll(t, "the members to meet in the network of the service", func() bool { return at("10.77.0.1", 2) })
}

// TestProvisionalAddr checks how long a member may change its initial address.
func TestProvisionalAddr(t *testing.T) {
	began := time.Now()
	for _, tt := range []struct {
		met, now time.Duration // when it has met others, if ever, and when the first seed resolves
		over     bool
	}{
		{0, time.Hour, false}, {time.Second, 20 * time.Second, false}, {time.Second, time.Minute, true},
	} {
		var g provisionalAddr
		if tt.met > 0 {
			g.isFinal(began.Add(tt.met), false)
		}
		if got := g.isFinal(began.Add(tt.now), tt.met == 0); got != tt.over {
			t.Errorf("%+v: %v", tt, got)
		}
	}
}

// TestHostWithoutNetwork starts members on a host that gets an address only later, and then another one.
func TestHostWithoutNetwork(t *testing.T) {
	ip := inNetwork(t)
	if ip == nil {
		return
	}
	ip("link set lo up")
	var all []*hooked
	for _, bind := range []string{":7960", ":7961"} {
		all = append(all, join(t, Config{Bind: bind, AllowPlaintext: true, Seeds: []string{"127.0.0.1:7960"}}))
	}
	all[1].wait(t, "a reason", func() bool { return strings.Contains(all[1].Health().Reason, "no address") })
	ip("link add eth0 type veth peer name eth1")
	ip("link set eth1 up")
	ip("link set eth0 up")
	for _, addr := range []string{"10.77.0.3", "10.77.0.33"} {
		ip("addr flush dev eth0")
		ip("addr add " + addr + "/24 dev eth0")
		ip("route add default dev eth0")
		clustertest.Poll(t, addr, func() bool {
			for _, m := range all {
				if host, _, _ := net.SplitHostPort(m.Addr()); host != addr || len(m.Members()) != 2 || m.Health().Mode != ModeCoordinated {
					return false
				}
			}
			return true
		})
	}
}
