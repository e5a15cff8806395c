package law

import (
	"slices"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/rank"
)

// classes is how the first attempts of all members spread over the classes lately, from which each member works out
// which of them go. Members that dim all classes alike are left out: they send phi of all their calls, and so take no
// room from others.
type classes struct {
	counts [rank.Classes]float64
	mix    facts.Mix
}

// mixFades is what a tick leaves of the counts: half of them in two ticks.
const mixFades = .7071

// classify takes in the classes of a tick. Until a member uses any, there is nothing to keep.
func (s *Steward) classify(demandMax float64) {
	if s.classes == nil {
		if !slices.ContainsFunc(s.order, func(r *reporter) bool { return r.row.Mix != facts.Mix{} }) {
			return
		}
		s.classes = new(classes)
	}
	s.classes.learn(s.order, demandMax)
}

func (c *classes) learn(all []*reporter, demandMax float64) {
	for i := range c.counts {
		c.counts[i] *= mixFades
	}
	for _, r := range all {
		if r.row.Dims {
			r.evenly = !r.row.Sorts
		}
		if r.evenly || r.demand == 0 {
			continue
		}
		n := min(r.demand, demandMax)
		for i, share := range r.row.Mix.Shares() {
			c.counts[i] += n * share
		}
	}
	c.mix = facts.MixOf(c.counts)
}

// told returns the mix.
func (c *classes) told() facts.Mix {
	if c == nil {
		return facts.Mix{}
	}
	return c.mix
}
