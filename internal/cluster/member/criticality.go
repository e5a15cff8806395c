package member

import (
	"cmp"
	"slices"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// mixOf returns the distribution of all members' first attempts over the criticality classes. Among
// the verdicts that carry a mix, it picks the second most restrictive one at the given admit ratio,
// so that no single aggregator decides. It returns the zero Mix if there are fewer than two.
func mixOf(fresh []*storedVerdict, admitRatio model.Ratio) model.Mix {
	type candidate struct {
		mix      model.Mix
		admitted int // sum of the admitted shares of all classes
	}
	// Pointers keep binaries small, because the code that sorts them is already linked.
	candidates := make([]*candidate, 0, quorum.Aggregators)
	for _, h := range fresh {
		if h.row.Mix == (model.Mix{}) {
			continue
		}
		c := &candidate{mix: h.row.Mix}
		for _, q := range c.mix.Split(admitRatio) {
			c.admitted += int(q)
		}
		candidates = append(candidates, c)
	}
	if len(candidates) < 2 {
		return model.Mix{}
	}
	// The order is total, so that all members choose the same mix.
	slices.SortFunc(candidates, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(a.admitted, b.admitted), cmp.Compare(a.mix.Plus, b.mix.Plus),
			cmp.Compare(a.mix.SheddablePlus, b.mix.SheddablePlus), cmp.Compare(a.mix.Sheddable, b.mix.Sheddable))
	})
	return candidates[1].mix
}

// shedRatio returns the share of first attempts to shed for an endpoint that is itself shedding
// load. It applies only if calls have criticality classes.
func shedRatio(fresh []*storedVerdict) model.Ratio {
	var back quorum.Largest[model.Share]
	for _, h := range fresh {
		back.Add(h.row.Back)
	}
	return model.RatioOf(back.Second.Float())
}
