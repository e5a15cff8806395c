package aggregator_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestTraffic checks that demand is attributed to preferred endpoints, and that a member that
// exaggerates is clamped.
func TestTraffic(t *testing.T) {
	b := newBench(t, 6)
	for i, m := range b.members {
		m.row.Place = model.Place{Zone: "a", Capacity: 100}
		if i >= 4 {
			m.row.Place = model.Place{Zone: "b", Spillover: true, Capacity: 300}
		}
	}
	b.ticks(4, well)
	for i, m := range b.members {
		n := uint64(10)
		if i == 3 {
			n = 1_000_000
		}
		m.see(load{ok: int(n), latency: healthy})
		m.row.Flow.SlowOK += n / 5
	}
	b.tick()
	got := b.pool.Traffic
	if got.OK < 60 || got.OK > 120 || got.SlowOK < 12 || got.SlowOK > 30 || got.Capacity != 100 {
		t.Errorf("%+v", got)
	}
	if len(got.Zones) != 2 || !got.Zones[0].Preferred || got.Zones[1].Preferred {
		t.Fatalf("%+v", got.Zones)
	}
	if a := got.Zones[0]; a.Zone != "a" || a.Demand < 40 || a.Demand > 100 {
		t.Errorf("%+v", a)
	}
	if z := got.Zones[1]; z.Zone != "b" || z.Demand != 0 {
		t.Errorf("%+v", z)
	}
}

// TestReportsThatWereLost checks that what members counted during a network split does not
// count as one burst when the split ends. The calls of members that call rarely are counted in
// full.
func TestReportsThatWereLost(t *testing.T) {
	b := newBench(t, 6)
	see := func(m *member, n int) { m.see(load{ok: n, latency: healthy}) }
	for i := range 200 {
		b.now += aggregator.Tick
		for k, m := range b.members {
			see(m, 10)
			if k >= 3 || i < 100 || i >= 180 { // The reports of the first three members are lost for 20 s.
				b.report(m)
			}
		}
		b.step()
		x := b.pool.Traffic
		if z := x.Zones[0]; i >= 180 && (z.Demand > 90 || x.OK > 90) {
			t.Fatalf("%d ticks after the split: demand %v, successes %v; 60 is usual", i-180, z.Demand, x.OK)
		}
	}

	seldom, n := newBench(t, 3), 0.
	for i := range 400 {
		seldom.now += aggregator.Tick
		for k, m := range seldom.members {
			if i%20 == k { // each member calls every 5 s and reports only then
				see(m, 2)
				seldom.report(m)
			}
		}
		seldom.step()
		n += seldom.pool.Traffic.OK
	}
	if n != 3*20*2 {
		t.Errorf("%v calls of members that call rarely are counted", n)
	}
}

// TestPreferredByQuorum checks that a zone prefers an endpoint if half of its reporters do, or two
// of them.
func TestPreferredByQuorum(t *testing.T) {
	for _, c := range []struct {
		home, away int
		want       bool
	}{{1, 0, true}, {0, 1, false}, {1, 1, true}, {1, 2, false}, {1, 9, false}, {2, 9, true}, {5, 0, true}} {
		b := newBench(t, c.home+c.away)
		for i, m := range b.members {
			m.row.Place = model.Place{Zone: "z", Spillover: i >= c.home}
		}
		b.ticks(2, well)
		z := b.pool.Traffic.Zones
		if len(z) != 1 || z[0].Preferred != c.want || (z[0].Demand > 0) != c.want {
			t.Errorf("%d reporters at home, %d not: %+v", c.home, c.away, z)
		}
	}
}

// TestZonesAreBounded checks that fabricated zone names cannot grow the table beyond its limit.
func TestZonesAreBounded(t *testing.T) {
	b := newBench(t, 3*wire.MaxZones)
	for i, m := range b.members {
		m.row.Place.Zone = fmt.Sprint("zone ", i)
	}
	b.ticks(2, well)
	if got := len(b.pool.Traffic.Zones); got != wire.MaxZones {
		t.Errorf("%d zones", got)
	}
}

// TestNotCalledAnyMore checks that a restriction ends when demand does, and that an aggregator
// without reports becomes idle.
func TestNotCalledAnyMore(t *testing.T) {
	b := newBench(t, 3)
	b.ticks(40, well)
	if b.ticks(12, load{slow: 100}); b.d.State != wire.Throttled {
		t.Fatalf("%v", b.d.State)
	}
	if b.ticks(int(20 * time.Second / aggregator.Tick)); b.d.AdmitRatio != model.AdmitAll {
		t.Errorf("after 20 s without calls: %+v", b.d)
	}
	for _, m := range b.members {
		m.silent = true
	}
	if b.ticks(int(20 * time.Second / aggregator.Tick)); b.s.Idle(b.now) {
		t.Error("forgotten after 20 s")
	}
	if b.ticks(int(time.Minute / aggregator.Tick)); !b.s.Idle(b.now) {
		t.Error("not forgotten after a minute")
	}
}
