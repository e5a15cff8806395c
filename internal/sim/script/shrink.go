package script

import (
	"slices"
	"time"
)

// Shrink looks for a smaller script that also fails: with fewer lines, fewer members, less load and
// shorter times. It stops when no single step makes the script smaller, or when it has called fails
// budget times. It assumes that s itself fails.
//
// The function fails should check that the same guarantee is broken. Otherwise the result may fail
// for another reason than s.
func Shrink(s Script, fails func(Script) bool, budget int) Script {
	x := &shrinking{s: s, fails: fails, budget: budget}
	for again := true; again && x.budget > 0; {
		again = x.drop()
		again = x.merge() || again
		again = x.lessen() || again
	}
	return x.s
}

type shrinking struct {
	s      Script
	fails  func(Script) bool
	budget int
}

// try replaces the script by a candidate if that fails too.
func (x *shrinking) try(s Script) bool {
	if x.budget <= 0 {
		return false
	}
	x.budget--
	if !x.fails(s) {
		return false
	}
	x.s = s
	return true
}

// drop removes lines: half of them at once, then a quarter, and so on down to single lines. It
// begins at the end, since lines after the failure matter least.
func (x *shrinking) drop() (better bool) {
	for n := (len(x.s) + 1) / 2; n >= 1; n /= 2 {
		for to := len(x.s); to > 0; to -= n {
			if to > len(x.s) {
				continue
			}
			better = x.try(slices.Delete(slices.Clone(x.s), max(to-n, 0), to)) || better
		}
	}
	return better
}

// merge replaces two neighbouring "run" lines by one.
func (x *shrinking) merge() (better bool) {
	for i := len(x.s) - 2; i >= 0; i-- {
		if i+1 < len(x.s) && x.s[i].Name == "run" && x.s[i+1].Name == "run" && x.s[i].For+x.s[i+1].For <= maxSpan {
			s := slices.Delete(slices.Clone(x.s), i+1, i+2)
			s[i].For += x.s[i+1].For
			better = x.try(s) || better
		}
	}
	return better
}

// lessen makes the numbers of single lines smaller, or rounder.
func (x *shrinking) lessen() (better bool) {
	for i := range x.s {
		for _, smaller := range lessen(x.s[i]) {
			s := slices.Clone(x.s)
			s[i] = smaller
			for x.try(s) { // repeats the step as long as it works
				better = true
				next := lessen(s[i])
				if len(next) == 0 || next[0] == s[i] {
					break
				}
				s = slices.Clone(s)
				s[i] = next[0]
			}
		}
	}
	return better
}

// lessen returns smaller versions of a line, the smallest first.
func lessen(l Line) (ls []Line) {
	with := func(change func(*Line)) {
		m := l
		if change(&m); m != l {
			ls = append(ls, m)
		}
	}
	if l.For > 0 {
		half := (l.For / 2).Round(time.Second)
		if l.For <= 2*time.Second {
			half = (l.For / 2).Round(100 * time.Millisecond)
		}
		if half > 0 && half < l.For {
			with(func(m *Line) { m.For = half })
		}
		if less := l.For.Truncate(time.Second); less > 0 {
			with(func(m *Line) { m.For = less })
		}
		if less := (l.For - time.Second).Truncate(time.Second); less > 0 {
			with(func(m *Line) { m.For = less })
		}
	}
	switch l.Name {
	case "members", "zones", "tier", "above", "workers":
		if l.N > 1 {
			with(func(m *Line) { m.N /= 2 })
			with(func(m *Line) { m.N-- })
		}
	case "load":
		if l.X >= 2 {
			with(func(m *Line) { m.X = float64(int(l.X / 2)) })
			with(func(m *Line) { m.X = float64(int(l.X)) })
		}
	case "network":
		for _, name := range []string{"loss", "duplicate", "reorder", "late", "latency", "garble"} {
			with(func(m *Line) {
				switch share, time := m.setting(name); {
				case share != nil:
					*share = 0
				case time != nil:
					*time = 0
				}
			})
		}
	}
	if l.Target.I > 0 {
		with(func(m *Line) { m.Target.I /= 2 })
		with(func(m *Line) { m.Target.I-- })
	}
	return ls
}
