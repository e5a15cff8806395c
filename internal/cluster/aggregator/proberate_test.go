package aggregator_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
)

// TestRateOfProbes lets 40 members probe independently through an outage of half an hour.
func TestRateOfProbes(t *testing.T) {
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
			probes, ending := 0, map[[2]int]bool{} // by tick and member
			for tick := range int(outage / aggregator.Tick) {
				if !b.d.Outage.Down() {
					t.Fatalf("the breaker is not open in tick %d", tick)
				}
				loads := make([]load, members)
				for i, m := range b.members {
					if random.Float64() < b.d.Outage.ProbeChance.Float() {
						probes++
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
			}
			if rate := float64(probes) / outage.Seconds(); rate < 2.9 || rate > 3.5 {
				t.Errorf("got %.2f probes a second, want about 3.2", rate)
			}
		})
	}
}
