package aggregator

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	homeLoadWeight = 0.125           // of a tick in the average load of the endpoint's own callers
	spillsFor      = 2 * time.Second // for how long after its last attempt a member counts as spilling over
	minSpillover   = 0.001           // attempts a second; the least that the wire format tells from no limit
)

// Spillover returns how many attempts a second each member may send to the endpoint in place of a
// nearer one: an equal part of the capacity that its own callers leave. It is 0 if the capacity is
// unknown or nobody spills over. Call it once after each Step.
func (s *Steward) Spillover(t *Pool) float64 {
	if t.Traffic.Capacity == 0 {
		return 0
	}
	home, guests := 0.0, 0.0
	for r := range t.all {
		if !r.away {
			home += r.outcomes() / Tick.Seconds()
		} else if r.moved > 0 && t.now-r.moved < spillsFor {
			guests++
		}
	}
	if s.homeLoad += homeLoadWeight * (home - s.homeLoad); guests == 0 {
		return 0
	}
	each := max((model.SpilloverShare*t.Traffic.Capacity-s.homeLoad)/guests, minSpillover)
	return max(math.Exp2(math.Floor(8*math.Log2(each))/8), minSpillover) // rounded, so that it changes seldom
}
