package ratelimit

import (
	"cmp"
	"strings"
	"time"
)

// Limit is one rate limit as a response describes it.
type Limit struct {
	Unit   string        // what is counted, such as "requests" or "tokens"; "" if unknown
	Count  float64       // the amount allowed per Window; 0 if unknown
	Window time.Duration // 0 if unknown
	Left   float64       // the remaining part of Count; -1 if unknown
	Reset  time.Duration // the time until all of Count is available again; -1 if unknown
	Fills  bool          // the quota refills continuously, and not only at the Reset
	Burst  float64       // the size of a token bucket that gains Count per Window; 0 if unknown

	used   float64
	length time.Duration // the window length, from a separate header
	refill float64
	exact  bool   // Reset is a relative time, so it does not depend on the server's clock
	name   string // of its IETF policy
	family string // the common prefix of the headers that describe this limit
	line   int    // repeated headers are matched by their line index
}

// hasUnit reports whether the limit counts the wanted unit.
func (l *Limit) hasUnit(w Wanted) bool {
	unit, per := cutPeriod(w.Unit)
	if sameUnit(l.Unit, unit) && l.matchesWindow(per) {
		return true
	}
	return w.Unit != "" && (strings.EqualFold(l.Unit, w.Unit) || strings.EqualFold(l.name, w.Unit))
}

// equals reports whether the limit has the wanted count and window.
func (l *Limit) equals(w Wanted) bool {
	return w.Count > 0 && l.Count == w.Count && l.matchesWindow(w.Window)
}

// matchesWindow reports whether the limit has the given window. An unknown window matches any.
func (l *Limit) matchesWindow(length time.Duration) bool {
	return length == 0 || l.Window == 0 || l.Window == length
}

// fractionLeft returns the remaining fraction of the limit.
func (l *Limit) fractionLeft() float64 {
	switch {
	case l.Left == 0:
		return 0
	case l.Left < 0 || l.Count == 0:
		return 1
	}
	return min(l.Left/l.Count, 1)
}

// before reports whether l matches the wanted limit better than o. The order is total, so the
// result does not depend on the order in which headers are read.
func (l *Limit) before(o *Limit, w Wanted) bool {
	if a, b := l.equals(w), o.equals(w); a != b {
		return a
	}
	if a, b := l.Left >= 0, o.Left >= 0; a != b {
		return a
	}
	if d := cmp.Or(
		cmp.Compare(l.fractionLeft(), o.fractionLeft()),
		cmp.Compare(o.Window, l.Window), // prefer the longest window, then the latest reset
		cmp.Compare(o.Reset, l.Reset),
		cmp.Compare(l.Count, o.Count),
		cmp.Compare(l.Left, o.Left),
	); d != 0 {
		return d < 0
	}
	return l.Fills && !o.Fills
}
