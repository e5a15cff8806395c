package ratelimit

import (
	"cmp"
	"strings"
	"time"
)

// Limit is what a response says about one limit.
type Limit struct {
	Unit   string        // what is counted, such as "requests" or "tokens"; "": it does not say
	Count  float64       // what may be used in the Window; 0: unknown
	Window time.Duration // 0: unknown
	Left   float64       // of Count; -1: unknown
	Reset  time.Duration // until all of Count is left again; -1: unknown
	Fills  bool          // what is left grows all the time, and not only at the Reset
	Burst  float64       // what a bucket holds, if it gets Count in a Window; 0: unknown

	used   float64
	length time.Duration // of the window, by a header of its own
	refill float64
	exact  bool   // the Reset is a number of seconds for certain, and no date by another clock
	name   string // of its IETF policy
	family string // headers that begin with the same words belong together
	line   int    // those that are repeated belong together line by line
}

// is reports whether the limit counts what is wanted.
func (l *Limit) is(w Wanted) bool {
	unit, per := cutPeriod(w.Unit)
	if sameUnit(l.Unit, unit) && (per == 0 || l.Window == 0 || l.Window == per) {
		return true
	}
	return w.Unit != "" && (strings.EqualFold(l.Unit, w.Unit) || strings.EqualFold(l.name, w.Unit))
}

// equals reports whether the limit has the numbers of the one that is wanted.
func (l *Limit) equals(w Wanted) bool {
	return w.Count > 0 && l.Count == w.Count && (l.Window == 0 || w.Window == 0 || l.Window == w.Window)
}

// share returns which part of the limit is left.
func (l *Limit) share() float64 {
	switch {
	case l.Left == 0:
		return 0
	case l.Left < 0 || l.Count == 0:
		return 1
	}
	return min(l.Left/l.Count, 1)
}

// before reports whether l rather than o is the limit that is wanted. The order is total, so that it does not matter in which order
// headers are read.
func (l *Limit) before(o *Limit, w Wanted) bool {
	if a, b := l.equals(w), o.equals(w); a != b {
		return a
	}
	if a, b := l.Left >= 0, o.Left >= 0; a != b {
		return a
	}
	if d := cmp.Or(
		cmp.Compare(l.share(), o.share()),
		cmp.Compare(o.Window, l.Window), // the longest time, and of those the longest until it is over
		cmp.Compare(o.Reset, l.Reset),
		cmp.Compare(l.Count, o.Count),
		cmp.Compare(l.Left, o.Left),
	); d != 0 {
		return d < 0
	}
	return l.Fills && !o.Fills
}
