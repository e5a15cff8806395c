package aggregator_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
)

// TestProbesLeaveNoLongGaps lets 40 members probe independently through an outage of half an hour.
// At a constant probe chance, some of the gaps would be longer than 2 s.
func TestProbesLeaveNoLongGaps(t *testing.T) {
	const members, outage = 40, 30 * time.Minute
	for name, test := range map[string]struct {
		outcome       load
		ticksInFlight int
	}{"fails fast": {load{fast: 1}, 0}, "times out": {load{slow: 1}, 4}} {
		t.Run(name, func(t *testing.T) {
			b, random := newBench(t, members), rand.New(rand.NewPCG(1, 2))
			for range 8 {
				b.tick(test.outcome)
			}
			var gap, longest time.Duration
			probes, ending := 0, map[[2]int]bool{} // by tick and member
			for tick := range int(outage / aggregator.Tick) {
				if !b.d.Outage.Down() {
					t.Fatalf("the breaker is not open in tick %d", tick)
				}
				gap += aggregator.Tick
				loads := make([]load, members)
				for i, m := range b.members {
					if random.Float64() < b.d.Outage.ProbeChance.Float() {
						probes, gap = probes+1, 0
						ending[[2]int{tick + test.ticksInFlight, i}] = true
						m.row.Flow.InFlight++
						m.row.Flow.Sent++
					}
					if loads[i] = (load{dimmed: 1}); ending[[2]int{tick, i}] {
						loads[i] = test.outcome
						m.row.Flow.InFlight--
						m.row.Flow.Sent-- // member.see counts it again
					}
				}
				b.tick(loads...)
				longest = max(longest, gap)
			}
			if rate := float64(probes) / outage.Seconds(); rate < 2.5 || rate > 3.2 || longest > 1500*time.Millisecond {
				t.Errorf("got %.2f probes a second and a gap of %v, want 2.5 to 3.2 and at most 1.5 s", rate, longest)
			}
		})
	}
}

// Cancelled probes have no outcome, and a steady stream of them keeps the in-flight count constant.
func TestProbesWithoutOutcomeEndAGap(t *testing.T) {
	b := afterOutage(t, load{ok: 1, latency: healthy}, load{slow: 1})
	before := b.d.Outage.ProbeChance.Float()
	for range 8 {
		b.tick(load{lost: 1}, load{dimmed: 1})
	}
	if after := b.d.Outage.ProbeChance.Float(); !b.d.Outage.Down() || after > 1.1*before {
		t.Errorf("the probe chance went from %.3f to %.3f, in the state %v", before, after, b.d.Outage.State)
	}
}
