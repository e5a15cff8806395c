package member

import (
	"cmp"
	"slices"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// mixOf returns how the first attempts of all members spread over the classes. Of the stewards that know classes it
// takes the one with whom the second fewest classes may go if phi of all first attempts may, so that no single steward
// decides. It returns the zero Mix if there are not two.
func mixOf(fresh []*held, phi model.Phi) model.Mix {
	type word struct {
		mix  model.Mix
		lets int // the shares of the classes that may go, added up
	}
	words := make([]*word, 0, quorum.Stewards) // pointers, because programs have the code already that sorts them
	for _, h := range fresh {
		if h.row.Mix == (model.Mix{}) {
			continue
		}
		w := &word{mix: h.row.Mix}
		for _, q := range w.mix.Cut(phi) {
			w.lets += int(q)
		}
		words = append(words, w)
	}
	if len(words) < 2 {
		return model.Mix{}
	}
	slices.SortFunc(words, func(a, b *word) int { // in a total order, so that all members choose the same one
		return cmp.Or(cmp.Compare(a.lets, b.lets), cmp.Compare(a.mix.Plus, b.mix.Plus),
			cmp.Compare(a.mix.SheddablePlus, b.mix.SheddablePlus), cmp.Compare(a.mix.Sheddable, b.mix.Sheddable))
	})
	return words[1].mix
}

// heldBack returns which share of the first attempts is held back from an endpoint that refuses some for load, if calls have
// classes.
func heldBack(fresh []*held) model.Phi {
	var back quorum.Largest[model.Share]
	for _, h := range fresh {
		back.Add(h.row.Back)
	}
	return model.PhiOf(back.Second.Float())
}
