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
