package model

import (
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// MixFull is the sum of all shares of a Mix.
const MixFull = 127

// Mix is how first attempts spread over the classes, in parts of MixFull. Critical has what the others leave, so
// the zero Mix is that of callers that know no classes.
type Mix struct{ Plus, SheddablePlus, Sheddable uint8 }

// MixOf returns the Mix of so many first attempts of each class, the highest first.
func MixOf(n [criticality.Classes]float64) Mix {
	all := 0.
	for _, x := range n {
		all += x
	}
	if all <= 0 {
		return Mix{}
	}
	rest := MixFull
	part := func(c criticality.Class) uint8 {
		p := min(int(n[criticality.Of(c)]/all*MixFull+.5), rest)
		rest -= p
		return uint8(p)
	}
	return Mix{part(criticality.CriticalPlus), part(criticality.SheddablePlus), part(criticality.Sheddable)}
}

// Shares returns the share of each class, the highest first.
func (m Mix) Shares() [criticality.Classes]float64 {
	part := func(n int) float64 { return float64(n) / MixFull }
	critical := max(MixFull-int(m.Plus)-int(m.SheddablePlus)-int(m.Sheddable), 0)
	return [criticality.Classes]float64{part(int(m.Plus)), part(critical), part(int(m.SheddablePlus)), part(int(m.Sheddable))}
}

// Cut is which share of the first attempts of each class may go, the highest class first. The zero Cut makes no
// difference between them.
type Cut [criticality.Classes]Phi

// Cut returns what may go if phi of all first attempts may: those of the highest classes.
func (m Mix) Cut(phi Phi) (c Cut) {
	left := phi.Float()
	for i, share := range m.Shares() {
		c[i], left = fill(share, left)
	}
	return c
}

// fill returns which part of a share there is room for, and the room that is left.
func fill(share, room float64) (Phi, float64) {
	switch {
	case room < 1e-9: // nothing but what rounding leaves
		return 0, 0
	case share > room:
		return PhiOf(room / share), 0
	}
	return PhiFull, room - share
}
