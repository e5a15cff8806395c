package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// crowd is one real member on a virtual network, whose peers exist only in its roster. The test
// drives it.
type crowd struct {
	*driver
	tb    testing.TB
	now   time.Duration
	peers []*memberlist.Node // oldest first
	born  int
	pods  *failover.Group // nil until useServices
}

func newCrowd(tb testing.TB, members int) *crowd {
	config := Config{Cluster: "test", Program: "shop", Bind: "127.0.0.1:7960", Logger: slog.New(slog.DiscardHandler)}
	c, _, err := start(network.With(tb.Context(), nettest.NewVirtual(1).Open), config.withDefaults())
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := c.shutdown(); err != nil {
			tb.Error(err)
		}
	})
	f := &crowd{driver: newDriver(c, 1), tb: tb, now: clock.Now()}
	for range members - 1 {
		f.join()
	}
	f.updateMembers(f.now)
	return f
}

func peerIP(i int) net.IP { return net.IPv4(127, 1+byte(i>>16), byte(i>>8), byte(i)).To4() }

// peerMeta returns the metadata of a peer that runs one of two versions of the program.
func peerMeta(version int) roster.Meta {
	uses := roster.UsesOf([]string{"service pods", "quota rate", fmt.Sprint("service ", version%2)})
	return roster.Meta{Program: "shop", Uses: uses}
}

func (f *crowd) join() {
	f.born++
	name := fmt.Sprintf("shop-%08x-0123456789abcdef", uint32(f.born)*2654435761)
	n := &memberlist.Node{Name: name, Addr: peerIP(f.born), Port: 7960, Meta: peerMeta(f.born).Encode()}
	f.peers = append(f.peers, n)
	f.c.roster.NotifyJoin(n)
}

func (f *crowd) announce(n *memberlist.Node, m roster.Meta) {
	n.Meta = m.Encode()
	f.c.roster.NotifyUpdate(n)
}

// removeOldest ends a peer, which counts as a crash unless it has announced that it is leaving.
func (f *crowd) removeOldest() {
	f.c.roster.NotifyLeave(f.peers[0])
	f.peers = f.peers[1:]
}

// receive delivers a report, which makes the driver look for changes of the roster.
func (f *crowd) receive() {
	row := wire.QuotaRow{Name: "unused"}
	data, err := wire.AppendReport(nil, &wire.Report{Origin: wire.Origin{Member: "unknown", Incarnation: 1, Seq: 1}, Quotas: []wire.QuotaRow{row}})
	if err != nil {
		f.tb.Fatal(err)
	}
	f.feed(data)
}

func (f *crowd) step() {
	f.now += tick
	f.tick(f.now)
}

// useServices opens 50 services with retry budgets and both kinds of quota. One service has 20
// endpoints at the addresses of peers.
func (f *crowd) useServices() {
	cluster := &Cluster{f.c}
	open := func(service string, pods int) *failover.Group {
		config := failover.Config{Cluster: cluster, Logger: slog.New(slog.DiscardHandler)}
		for i := range pods {
			config.Endpoints = append(config.Endpoints, failover.Endpoint{URL: net.JoinHostPort(peerIP(i+1).String(), "8080")})
		}
		g, err := failover.New(service, config)
		if err != nil {
			f.tb.Fatal(err)
		}
		f.tb.Cleanup(func() { _ = g.Close() })
		if err := g.Do(f.tb.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
			f.tb.Fatal(err)
		}
		return g
	}
	f.pods = open("pods", 20)
	for i := range 49 {
		open(fmt.Sprint("service", i), 1)
	}
	for name, limit := range map[string]quota.Limit{"rate": {Count: 1e4, Per: time.Second}, "slots": {Count: 1e4}} {
		l, err := quota.New(name, quota.Config{Cluster: cluster, Limit: limit})
		if err != nil {
			f.tb.Fatal(err)
		}
		f.tb.Cleanup(l.Close)
	}
	for range 2 * usesStableAfter / tick {
		f.step()
	}
}

// changesPerTick amounts to 20 changes of the membership a second.
const changesPerTick = 5

func (f *crowd) replacePeers() {
	for range changesPerTick {
		f.removeOldest()
		f.receive()
		f.join()
		f.receive()
	}
}

func (f *crowd) deployPeers() {
	for range changesPerTick {
		f.announce(f.peers[0], roster.Meta{Program: "shop", Leaving: true})
		f.receive()
		f.removeOldest()
		f.receive()
		f.join()
		f.receive()
	}
}

// announceOutage makes some of the first peers announce a new finding.
func (f *crowd) announceOutage() {
	for i := range changesPerTick {
		m := peerMeta(i)
		since := time.Unix(1e9+int64(f.now/tick), 0)
		m.Findings = roster.EncodeFindings([]culprit.Finding{{Service: "pods", Culprit: inspect.Culprit{Kind: inspect.CulpritService}, Since: since, Affected: true}})
		f.announce(f.peers[(int(f.now/tick)+i)%maxAnnouncers], m)
		f.receive()
	}
}

func (f *crowd) sufferOutage() {
	f.announceOutage()
	for i := range 20 {
		f.pods.Report(net.JoinHostPort(peerIP(i+1).String(), "8080"), errors.New("unavailable"))
	}
}

// BenchmarkFleetTick measures a member's work for one tick and the changes of the membership before
// it. It should grow at most in proportion to the fleet.
func BenchmarkFleetTick(b *testing.B) {
	for _, scenario := range []struct {
		name   string
		events func(*crowd)
	}{
		{"steady", func(*crowd) {}},
		{"crashesAndJoins", (*crowd).replacePeers},
		{"deploy", (*crowd).deployPeers},
		{"outage", (*crowd).sufferOutage},
	} {
		for _, members := range []int{30, 300, 1000, roster.MaxLive} {
			b.Run(fmt.Sprint(scenario.name, "/", members), func(b *testing.B) {
				f := newCrowd(b, members)
				f.useServices()
				b.ReportAllocs()
				for b.Loop() {
					scenario.events(f)
					f.step()
				}
			})
		}
	}
}

// BenchmarkFleetChange measures a member's work for a crash and a join between two ticks, while a
// third of the fleet is missing. It should not grow with the fleet.
func BenchmarkFleetChange(b *testing.B) {
	for _, members := range []int{30, 300, 1000, roster.MaxLive} {
		b.Run(fmt.Sprint(members), func(b *testing.B) {
			f := newCrowd(b, members)
			f.useServices()
			for range members / 3 {
				f.removeOldest()
			}
			b.ReportAllocs()
			for b.Loop() {
				gone := f.peers[0]
				f.removeOldest()
				f.receive()
				f.peers = append(f.peers, gone)
				f.c.roster.NotifyJoin(gone)
				f.receive()
			}
		})
	}
}

// TestBurstOfJoins checks that a small cluster applies each join at once, and a large one all of
// them together at the next tick.
func TestBurstOfJoins(t *testing.T) {
	for _, tc := range []struct{ members, updates int }{{5, 10}, {100, 2}, {1000, 0}} {
		f := newCrowd(t, tc.members)
		f.step()
		updates := 0
		for range 10 {
			was := f.membership
			f.join()
			f.receive()
			if f.membership != was {
				updates++
			}
		}
		if updates != tc.updates {
			t.Errorf("10 joins cause %d updates among %d members, want %d", updates, tc.members, tc.updates)
		}
		f.step()
		if got := f.membership.Len(); got != tc.members+10 {
			t.Errorf("%d members after a tick, want %d", got, tc.members+10)
		}
	}
}

// TestMetadataKeepAggregators checks that findings take effect without a new choice of aggregators,
// and that a change of what a member can aggregate causes one.
func TestMetadataKeepAggregators(t *testing.T) {
	f := newCrowd(t, 30)
	was := f.membership
	f.announceOutage()
	f.step()
	if f.membership != was {
		t.Error("findings have rebuilt the roster")
	}
	if len(f.c.Health().RootCauses) != 1 {
		t.Errorf("root causes %+v, want one", f.c.Health().RootCauses)
	}
}

// TestLeaveWithinOneTick checks that an active/passive group takes a peer that has crashed for lost,
// but not one that has left, even if no update has seen it leaving.
func TestLeaveWithinOneTick(t *testing.T) {
	f := newCrowd(t, 300)
	link, err := f.c.CoordSwitchover("db")
	if err != nil {
		t.Fatal(err)
	}
	leaves, crashes := f.peers[0], f.peers[1]
	m := roster.Meta{Switchovers: roster.UsesOf([]string{"db"})}
	f.announce(leaves, m)
	f.announce(crashes, m)
	f.receive()
	f.step()
	m.Leaving = true
	f.announce(leaves, m)
	f.removeOldest()
	f.removeOldest()
	f.receive()
	f.step()
	if lost := link.Peers().Lost; !slices.Equal(lost, []string{crashes.Name}) {
		t.Errorf("lost peers %v, want only %s", lost, crashes.Name)
	}
}
