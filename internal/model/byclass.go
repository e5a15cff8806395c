package model

import (
	"fmt"

	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// ClassShares has a share for each class, from 0 to 1. The zero ClassShares says that classes make no difference.
type ClassShares struct {
	CriticalPlus  float64 `json:"critical_plus"`
	Critical      float64 `json:"critical"`
	SheddablePlus float64 `json:"sheddable_plus"`
	Sheddable     float64 `json:"sheddable"`
}

// Of returns the share of a class.
func (s ClassShares) Of(c criticality.Class) float64 {
	return [criticality.Classes]float64{s.CriticalPlus, s.Critical, s.SheddablePlus, s.Sheddable}[criticality.Of(c)]
}

func (s ClassShares) String() string {
	return fmt.Sprintf("critical-plus %.3g%%, critical %.3g%%, sheddable-plus %.3g%%, sheddable %.3g%%",
		100*s.CriticalPlus, 100*s.Critical, 100*s.SheddablePlus, 100*s.Sheddable)
}

// Told returns the cut as people read it.
func (c Cut) Told() ClassShares {
	return ClassShares{c[0].Float(), c[1].Float(), c[2].Float(), c[3].Float()}
}

// ClassCounts counts calls of each class. The zero ClassCounts says that all calls were critical, or that there were none.
type ClassCounts struct {
	CriticalPlus  uint64 `json:"critical_plus"`
	Critical      uint64 `json:"critical"`
	SheddablePlus uint64 `json:"sheddable_plus"`
	Sheddable     uint64 `json:"sheddable"`
}

// Since returns how many of all calls since another reading were of each class. Readings leave out the critical calls,
// which are the others.
func (n ClassCounts) Since(was ClassCounts, all uint64) ClassCounts {
	d := ClassCounts{CriticalPlus: n.CriticalPlus - was.CriticalPlus, SheddablePlus: n.SheddablePlus - was.SheddablePlus, Sheddable: n.Sheddable - was.Sheddable}
	if d != (ClassCounts{}) {
		d.Critical = all - min(d.CriticalPlus+d.SheddablePlus+d.Sheddable, all)
	}
	return d
}
