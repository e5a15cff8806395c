package model

import (
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// MixFull is the sum of all shares of a Mix.
const MixFull = 127

// Mix is the distribution of first attempts over the criticality classes, in units of 1/MixFull.
// Critical has the remainder, so the zero Mix describes callers that do not use classes.
type Mix struct{ Plus, SheddablePlus, Sheddable uint8 }

// MixOf returns the Mix for the given numbers of first attempts per class, highest class first.
func MixOf(n [criticality.Classes]float64) Mix {
	all := 0.
	for _, x := range n {
		all += x
	}
	if all <= 0 {
		return Mix{}
	}
	rest := MixFull
	part := func(c inspect.Class) uint8 {
		p := min(int(n[criticality.Of(c)]/all*MixFull+.5), rest)
		rest -= p
		return uint8(p)
	}
	return Mix{part(inspect.CriticalPlus), part(inspect.SheddablePlus), part(inspect.Sheddable)}
}

// Shares returns the share of each class, the highest first.
func (m Mix) Shares() [criticality.Classes]float64 {
	part := func(n int) float64 { return float64(n) / MixFull }
	critical := max(MixFull-int(m.Plus)-int(m.SheddablePlus)-int(m.Sheddable), 0)
	return [criticality.Classes]float64{part(int(m.Plus)), part(critical), part(int(m.SheddablePlus)), part(int(m.Sheddable))}
}

// ClassRatios holds the admit ratio of each class, highest class first. The zero value means that
// all classes are treated alike.
type ClassRatios [criticality.Classes]Ratio

// Split divides an overall admit ratio among the classes. Each class is admitted in full before the
// next lower class gets anything.
func (m Mix) Split(ratio Ratio) (c ClassRatios) {
	left := ratio.Float()
	for i, share := range m.Shares() {
		c[i], left = fill(share, left)
	}
	return c
}

// fill returns the fraction of a class's share that fits into the capacity, and the capacity that
// remains.
func fill(share, capacity float64) (Ratio, float64) {
	switch {
	case capacity < 1e-9: // only a rounding error remains
		return 0, 0
	case share > capacity:
		return RatioOf(capacity / share), 0
	}
	return AdmitAll, capacity - share
}
