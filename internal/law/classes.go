package law

import (
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/rank"
)

// classes is how the first attempts of all members spread over the classes lately, from which each member works out
// which of them go. Members that dim all classes alike are left out: they send phi of all their calls, and so take no
// room from others.
type classes [rank.Classes]float64

// mixFades is what a tick leaves of the counts: half of them in two ticks.
const mixFades = .7071

// classify takes in the classes of a tick, and returns the mix. Until a member uses any, there is nothing to keep.
func (s *Steward) classify(t *Pool) facts.Mix {
	if s.classes == nil {
		if t.count(func(r *part) bool { return r.mix != facts.Mix{} }) == 0 {
			return facts.Mix{}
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
	return facts.MixOf(*s.classes)
}
