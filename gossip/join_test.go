package gossip

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/subset"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestMembersMeetAndPart(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testMembersMeetAndPart)
}

func testMembersMeetAndPart(t testing.TB) {
	key := [][]byte{bytes.Repeat([]byte("k"), 32)}
	a := join(t, Config{Zone: "za", Keys: key})
	a.wait(t, "a word about being alone", func() bool { return a.log.count(" was=") == 1 })
	b := join(t, Config{Zone: "zb", Keys: key, Seeds: []string{a.Addr()}, RequireSeeds: true})
	c := join(t, Config{Keys: key, Seeds: []string{b.Addr(), "127.0.0.1:1"}, RequireSeeds: true})
	all := []*hooked{a, b, c}
	zones := map[string]string{a.Addr(): "za", b.Addr(): "zb", c.Addr(): ""}
	for _, m := range all {
		m.waitMembers(t, 3)
		m.waitMode(t, ModeCoordinated)
		selves := 0
		for _, o := range m.Members() {
			if zone, ok := zones[o.Addr]; !ok || zone != o.Zone {
				t.Errorf("member %+v, want zone %q", o, zone)
			}
			if o.Self {
				selves++
				if o.Addr != m.Addr() || o.Name != m.Health().Name {
					t.Errorf("%s calls itself %+v", m.Addr(), o)
				}
			}
		}
		if selves != 1 {
			t.Errorf("%d members are self", selves)
		}
		self, fleet := m.CoordMembers()
		if self != m.Health().Name || len(fleet) != 3 || !slices.Contains(fleet, subset.Member{Name: self, Zone: m.Zone()}) {
			t.Errorf("%s shares endpoints out among %+v", self, fleet)
		}
		if m.CoordSubset() == nil {
			t.Errorf("%s has no rule for that", self)
		}
	}

	if err := b.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.waitMembers(t, 2)
	c.waitMembers(t, 2)
	for _, m := range []*hooked{a, c} {
		if h := diagnostics.Of(m).Health(); h.Missing != 0 || h.SplitSuspected {
			t.Errorf("who left in good order is missing: %+v", h)
		}
	}
	b.waitMembers(t, 1)
	if _, fleet := b.CoordMembers(); fleet != nil {
		t.Errorf("who has left shares endpoints out among %+v", fleet)
	}
	b.waitMode(t, ModeAlone)
	if r := b.Health().Reason; !strings.Contains(r, "has left") {
		t.Errorf("reason %q", r)
	}
	if err := b.Leave(t.Context()); err != nil {
		t.Errorf("second leave: %v", err)
	}

	if err := c.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	a.waitMembers(t, 1)
	a.waitMode(t, ModeAlone)
	if r := a.Health().Reason; !strings.Contains(r, "all the other members are gone") {
		t.Errorf("reason %q", r)
	}
	if n := a.log.count(" was="); n != 3 { // standalone, coordinated, standalone
		t.Errorf("%d lines about the mode, want 3:\n%s", n, a.log)
	}
}

func TestClosed(t *testing.T) {
	m := join(t, Config{})
	svc := upstream.Resolve(m, "payments")
	if svc == nil || svc != upstream.Resolve(m, "payments") {
		t.Fatal("not the same service for the same name")
	}
	addr := m.Addr()
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	if err := m.Close(); err != nil {
		t.Errorf("second close: %v", err)
	}
	if err := m.Leave(t.Context()); err != nil {
		t.Errorf("leave after close: %v", err)
	}
	if upstream.Resolve(m, "payments") != nil {
		t.Error("a service of a closed cluster")
	}
	if h := diagnostics.Of(m).Health(); h.Mode != ModeAlone || !strings.Contains(h.Reason, "closed") {
		t.Errorf("health %v %q", h.Mode, h.Reason)
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatalf("the port is still taken: %v", err)
	}
	l.Close()
	p, err := net.ListenPacket("udp", addr)
	if err != nil {
		t.Fatalf("the port is still taken: %v", err)
	}
	p.Close()
}

func TestNilCluster(t *testing.T) {
	var c *Cluster
	if upstream.Resolve(c, "x") != nil || c.Members() != nil || diagnostics.Of(c).Endpoints() != nil || c.Addr() != "" || c.Zone() != "" || c.Leave(t.Context()) != nil || c.Close() != nil {
		t.Error("a nil cluster does something")
	}
	if h := diagnostics.Of(c).Health(); h.Mode != ModeAlone || h.Reason == "" {
		t.Errorf("health %+v", h)
	}
	if upstream.Resolve(c, "x") != nil || upstream.Resolve(nil, "x") != nil {
		t.Error("a nil cluster has services")
	}
}

func TestServicesAreBounded(t *testing.T) {
	m := join(t, Config{})
	for i := range member.MaxUsed {
		if upstream.Resolve(m, strings.Repeat("s", 1+i%60)+string(rune('a'+i/60))) == nil {
			t.Fatalf("service %d refused", i)
		}
	}
	if upstream.Resolve(m, "one too many") != nil {
		t.Error("no limit")
	}
	for _, bad := range []string{"", strings.Repeat("x", 65), "\xff"} {
		if upstream.Resolve(m, bad) != nil {
			t.Errorf("service %q", bad)
		}
	}
	if n := diagnostics.Of(m).Health().Dropped[dropServices]; n != 1 {
		t.Errorf("%d refused, want 1", n)
	}
}

// TestStandalone checks that a member that finds no peer reports that, in Health and in one line of
// the log.
func TestStandalone(t *testing.T) {
	k1, k2 := [][]byte{bytes.Repeat([]byte("1"), 32)}, [][]byte{bytes.Repeat([]byte("2"), 16)}
	tests := []struct {
		name           string
		peer, self     Config
		nobody         bool   // nothing listens on the seed's port
		http           bool   // the seed's port is that of an HTTP server
		reason         string // part of the member's Health.Reason
		decrypt, label bool   // which failures the peer counts
	}{
		{name: "no peer", nobody: true, reason: "no peer responds at these seeds: 127.0.0.1:"},
		{name: "another key", peer: Config{Keys: k1}, self: Config{Keys: k2}, reason: "compare Keys", decrypt: true},
		{name: "no key", peer: Config{Keys: k1}, reason: "compare Keys", decrypt: true},
		{name: "a key too many", self: Config{Keys: k1}, reason: "compare Keys", decrypt: true},
		{name: "an HTTP server", self: Config{Keys: k1}, http: true, reason: "not one for HTTP"},
		{name: "another cluster", self: Config{Cluster: "other"}, reason: "compare Cluster", label: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			nettest.OnLoopback(t, func(t testing.TB) {
				peer := join(t, test.peer)
				seed := peer.Addr()
				if test.nobody {
					seed = clustertest.RefusingAddr(t)
				}
				if test.http {
					seed = nettest.NewServer(t, http.NotFoundHandler()).Listener.Addr().String()
				}
				test.self.Seeds = []string{seed}
				self := join(t, test.self)
				clustertest.Poll(t, "a reason", func() bool { return strings.Contains(self.Health().Reason, test.reason) })
				clustertest.Poll(t, "a log line", func() bool { return self.log.count(test.reason) > 0 })
				h := diagnostics.Of(self).Health()
				if h.Mode != ModeAlone || h.Members != 1 || h.Coverage != 0 || h.SeedError == "" {
					t.Errorf("health %+v", h)
				}
				if !strings.Contains(h.Reason, "local rules") {
					t.Errorf("reason %q", h.Reason)
				}
				if n := self.log.count(" was="); n != 1 {
					t.Errorf("%d lines, want 1:\n%s", n, self.log)
				}
				clustertest.Poll(t, "the peer to count it", func() bool {
					p := diagnostics.Of(peer).Health()
					return p.DecryptFailures > 0 == test.decrypt && p.LabelMismatches > 0 == test.label
				})

				test.self.RequireSeeds, test.self.JoinTimeout = true, 200*time.Millisecond
				m, err := tryJoin(t.Context(), test.self)
				if !errors.Is(err, ErrNoSeed) || m.opened != nil {
					t.Errorf("with RequireSeeds: %v", err)
				}
				if peer.Health().Members != 1 {
					t.Error("the peer took it in")
				}
			})
		})
	}
}

func TestJoinHeedsContext(t *testing.T) {
	nettest.OnLoopback(t, testJoinHeedsContext)
}

func testJoinHeedsContext(t testing.TB) {
	// This port accepts connections and never responds.
	l := nettest.Listen(t)
	defer l.Close()
	hole := Config{Seeds: []string{l.Addr().String()}}

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	began := time.Now()
	m, err := tryJoin(ctx, hole)
	if err != nil {
		t.Fatalf("a deadline must not fail a join: %v", err)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("join and close took %v", took)
	}

	if _, err := tryJoin(ctx, hole); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("with a dead context: %v", err)
	}
	ctx, cancel = context.WithCancel(t.Context())
	time.AfterFunc(50*time.Millisecond, cancel)
	if _, err := tryJoin(ctx, hole); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

// TestPortTaken checks the error for a port that is in use. Murmurctl recognises the kernel's part of it.
func TestPortTaken(t *testing.T) {
	m := join(t, Config{})
	_, err := tryJoin(t.Context(), Config{Bind: m.Addr()})
	if err == nil || !strings.Contains(err.Error(), "cannot listen") || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("error %v", err)
	}
}

func TestHealthIsJSON(t *testing.T) {
	m := join(t, Config{})
	b, err := json.Marshal(diagnostics.Of(m).Health())
	if err != nil {
		t.Fatal(err)
	}
	var h diagnostics.Health
	if err := json.Unmarshal(b, &h); err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(b, []byte(`"mode":"alone"`)) || h.Mode != ModeAlone {
		t.Errorf("%s", b)
	}
	later := bytes.Replace(b, []byte(`"mode":"alone"`), []byte(`"mode":"united"`), 1)
	h = diagnostics.Health{Mode: ModeCoordinated}
	if err := json.Unmarshal(later, &h); err != nil || h.Mode != ModeAlone || h.Members != 1 {
		t.Errorf("of a later release: %+v, %v", h, err)
	}
}
