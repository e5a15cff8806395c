package gossip

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const (
	seedAddr   = "10.0.0.1:7960"
	joinerAddr = "10.0.0.2:7960"
)

// joinLogged adds a member to the fleet, and returns it with its log.
func (f *fleet) joinLogged(t *testing.T, addr string, seeds ...string) (*opened, *lines) {
	t.Helper()
	log := &lines{}
	m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
		Cluster: "test", Bind: addr, Seeds: seeds, AllowPlaintext: true, Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	f.members = append(f.members, m)
	return m, log
}

// withoutUDP returns an empty fleet whose network carries no datagram to or from seedAddr.
func withoutUDP(t *testing.T) *fleet {
	f := &fleet{net: nettest.NewVirtual(1)}
	t.Cleanup(func() { f.close(t) })
	f.net.Narrow(seedAddr, 0)
	return f
}

func TestCoordinatedIsLoggedAfterADatagram(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := withoutUDP(t)
		_, first := f.joinLogged(t, seedAddr)
		time.Sleep(time.Second)
		if first.count(`level=INFO msg="gossip: mode is alone"`) != 1 {
			t.Errorf("a member without seeds must log its mode without a datagram:\n%s", first)
		}

		_, second := f.joinLogged(t, joinerAddr, seedAddr)
		f.until(t, "coordination in Health", time.Second, f.complete(2))
		time.Sleep(30 * time.Second)
		for _, log := range []*lines{first, second} {
			if log.count("coordinated") != 0 || log.count("UDP") == 0 {
				t.Errorf("want a warning about UDP, and no mention of coordination:\n%s", log)
			}
		}

		f.net.Narrow(seedAddr, maxDatagram)
		time.Sleep(10 * time.Second)
		for _, log := range []*lines{first, second} {
			if log.count(`msg="gossip: mode is coordinated" was=alone`) != 1 {
				t.Errorf("want one line once datagrams arrive:\n%s", log)
			}
		}
	})
}

func TestBlockedUDPIsLoggedAsDegraded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := withoutUDP(t)
		f.joinLogged(t, seedAddr)
		m, log := f.joinLogged(t, joinerAddr, seedAddr)
		g, err := failover.New("payments", failover.Config{Cluster: m, Endpoints: []failover.Endpoint{{Name: "eu"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = g.Close() }()
		for range 100 {
			if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if log.count("coordinated") != 0 || log.count(`msg="gossip: mode is degraded" was=alone`) != 1 {
			t.Errorf("want a change from alone to degraded:\n%s", log)
		}
	})
}
