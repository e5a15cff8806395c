package aggregator_test

import (
	"math"
	"testing"
)

func TestSpilloverBeginsWithAShareForEveryMember(t *testing.T) {
	const (
		members   = 10
		capacity  = 100
		available = 0.95 * capacity
		rounding  = 0.05
	)
	b := newBench(t, members)
	for _, m := range b.members {
		m.row.Place.Spillover = true
		m.row.Place.Capacity = capacity
	}
	for outage := range 2 {
		b.ticks(12)
		if limit := b.s.Spillover(&b.pool); limit != 0 {
			t.Fatalf("before outage %d: the limit is %.1f, although no member spills over", outage, limit)
		}
		// Only one member spills over, so it gets the others' shares after two ticks.
		for tick, want := range []float64{available / members, available / members, available} {
			b.tick(quiet, load{})
			if limit := b.s.Spillover(&b.pool); math.Abs(limit-want) > rounding*want {
				t.Errorf("outage %d, tick %d: the limit is %.1f, want %.1f", outage, tick, limit, want)
			}
		}
	}
}

func TestUnusedCapacityWhenMoreMembersSpillOver(t *testing.T) {
	const (
		members   = 10
		capacity  = 200
		available = 0.95 * capacity
	)
	busy := load{ok: 30, latency: healthy}
	light := load{ok: 1, latency: healthy}
	for _, tc := range []struct {
		name          string
		loads         []load
		spilling      float64
		redistributed bool
	}{
		{"one more", []load{busy, light, light, light, {}}, 4, true},
		{"a whole zone", []load{busy, light}, members, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := newBench(t, members)
			for _, m := range b.members {
				m.row.Place.Spillover = true
				m.row.Place.Capacity = capacity
			}
			for range 40 {
				b.tick(busy, light, light, load{})
				b.s.Spillover(&b.pool)
			}
			b.tick(tc.loads...)
			shares := b.s.Spillover(&b.pool) / (available / tc.spilling)
			if got := shares > 1.5; got != tc.redistributed {
				t.Errorf("the limit is %.1f equal shares; want unused capacity in it: %t", shares, tc.redistributed)
			}
		})
	}
}
