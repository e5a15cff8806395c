package aggregator

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// classes counts the recent first attempts of all members by criticality class. Each member derives
// from this mix which classes to admit. Members that throttle all classes equally are left out:
// they send the admit ratio of all their calls, and so take no capacity from others.
type classes [criticality.Classes]float64

// mixDecay is the factor by which the counts decay in each tick, for a half-life of two ticks.
const mixDecay = .7071

// updateMix records the criticality classes of a tick and returns the mix. It keeps no state until
// a member uses classes.
func (agg *Aggregator) updateMix(t *Pool) model.Mix {
	if agg.classes == nil {
		if t.count(func(r *contribution) bool { return r.mix != model.Mix{} }) == 0 {
			return model.Mix{}
		}
		agg.classes = new(classes)
	}
	for i := range agg.classes {
		agg.classes[i] *= mixDecay
	}
	for r := range t.all {
		if r.throttles {
			r.ignoresClasses = !r.usesClasses
		}
		if r.ignoresClasses || r.demand == 0 {
			continue
		}
		for i, share := range r.mix.Shares() {
			agg.classes[i] += r.demand * share
		}
	}
	return model.MixOf(*agg.classes)
}
