package aggregator

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	// preferredLoadWeight is the weight of a tick in the average load of the members that prefer
	// the endpoint.
	preferredLoadWeight = 0.125
	// spilloverExpiry is how long after its last attempt a member counts as spilling over.
	spilloverExpiry = 2 * time.Second
	// minSpillover is the lowest limit, in attempts per second, that the wire format can
	// distinguish from no limit.
	minSpillover = 0.001
)

// Spillover returns how many attempts per second each member may send to the endpoint instead of a
// preferred one: an equal share of the capacity that the endpoint's own callers leave. It returns 0
// if the capacity is unknown or no member spills over. Call it once after each Step.
func (agg *Aggregator) Spillover(t *Pool) float64 {
	if t.Traffic.Capacity == 0 {
		return 0
	}
	preferred, spilling := 0.0, 0.0
	for r := range t.all {
		if !r.spillover {
			preferred += r.outcomes() / Tick.Seconds()
		} else if r.changedAt > 0 && t.now-r.changedAt < spilloverExpiry {
			spilling++
		}
	}
	if agg.preferredLoad += preferredLoadWeight * (preferred - agg.preferredLoad); spilling == 0 {
		return 0
	}
	each := max((model.SpilloverShare*t.Traffic.Capacity-agg.preferredLoad)/spilling, minSpillover)
	// Round down to eight steps per doubling, so that the limit rarely changes.
	return max(math.Exp2(math.Floor(8*math.Log2(each))/8), minSpillover)
}

// OwnCallers returns the number of members that prefer the endpoint and call it, up to 255. It
// returns 0 if no member could spill over to the endpoint, which keeps most verdicts short.
func (t *Pool) OwnCallers() uint8 {
	if t.count(func(r *contribution) bool { return r.spillover }) == 0 {
		return 0
	}
	return uint8(min(t.count(func(r *contribution) bool { return r.present(t.now) && !r.spillover }), math.MaxUint8))
}
