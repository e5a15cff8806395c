package aggregator

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// classes is how the first attempts of all members spread over the classes lately, from which each member works out
// which of them go. Members that dim all classes alike are left out: they send phi of all their calls, and so take no
// room from others.
type classes [criticality.Classes]float64

// mixFades is what a tick leaves of the counts: half of them in two ticks.
const mixFades = .7071

// classify takes in the classes of a tick, and returns the mix. Until a member uses any, there is nothing to keep.
func (s *Steward) classify(t *Pool) model.Mix {
	if s.classes == nil {
		if t.count(func(r *part) bool { return r.mix != model.Mix{} }) == 0 {
			return model.Mix{}
		}
		s.classes = new(classes)
	}
	for i := range s.classes {
		s.classes[i] *= mixFades
	}
	for r := range t.all {
		if r.dims {
			r.evenly = !r.sorts
		}
		if r.evenly || r.demand == 0 {
			continue
		}
		for i, share := range r.mix.Shares() {
			s.classes[i] += r.demand * share
		}
	}
	return model.MixOf(*s.classes)
}
