package model

import (
	"fmt"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// ClassShares holds a fraction from 0 to 1 for each criticality class. The zero ClassShares means
// that all classes are treated alike.
type ClassShares struct {
	CriticalPlus  float64 `json:"critical_plus"`
	Critical      float64 `json:"critical"`
	SheddablePlus float64 `json:"sheddable_plus"`
	Sheddable     float64 `json:"sheddable"`
}

// Of returns the share of a class.
func (s ClassShares) Of(c inspect.Class) float64 {
	return [criticality.Classes]float64{s.CriticalPlus, s.Critical, s.SheddablePlus, s.Sheddable}[criticality.Of(c)]
}

// String lists the share of each class as a percentage.
func (s ClassShares) String() string {
	return fmt.Sprintf("critical-plus %.3g%%, critical %.3g%%, sheddable-plus %.3g%%, sheddable %.3g%%",
		100*s.CriticalPlus, 100*s.Critical, 100*s.SheddablePlus, 100*s.Sheddable)
}

// Shares converts the ratios to their public form.
func (c ClassRatios) Shares() ClassShares {
	return ClassShares{c[0].Float(), c[1].Float(), c[2].Float(), c[3].Float()}
}

// ClassCountsSince returns the counts per class since an earlier reading, given the total number of calls in
// that period. Cumulative readings do not count critical calls, so these are computed as the
// remainder.
func ClassCountsSince(n inspect.ClassCounts, was inspect.ClassCounts, all uint64) inspect.ClassCounts {
	d := inspect.ClassCounts{CriticalPlus: n.CriticalPlus - was.CriticalPlus, SheddablePlus: n.SheddablePlus - was.SheddablePlus, Sheddable: n.Sheddable - was.Sheddable}
	if d != (inspect.ClassCounts{}) {
		d.Critical = all - min(d.CriticalPlus+d.SheddablePlus+d.Sheddable, all)
	}
	return d
}
