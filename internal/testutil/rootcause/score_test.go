package rootcause

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// minAccusations is how many wrong statements count if a view has one every second or for each request.
const minAccusations = 3

// A mark is the score of one view in one world.
type mark struct {
	names, accuses bool
	first          time.Duration // when it first named a culprit
	example        string        // a wrong statement
}

// A share counts the cases that have some property.
type share struct{ count, of int }

func (s *share) add(has bool) {
	s.of++
	if has {
		s.count++
	}
}

// rest returns the share of the other cases.
func (s share) rest() share { return share{s.of - s.count, s.of} }

func (s share) percent() float64 { return 100 * float64(s.count) / float64(s.of) }

func (s share) String() string {
	if s.of == 0 {
		return "-"
	}
	return fmt.Sprintf("%d/%d", s.count, s.of)
}

// A score sums up a world. It does not refer to the world, whose memory can therefore be freed.
type score struct {
	name      string
	kind      kind
	clustered bool
	isolated  bool // see fault.isolated

	requests  outcomes
	marks     map[view]mark
	members   map[check]share // the members that pass each check
	confessed bool            // the log of a caller that is at fault says so
}

func (w *world) score() *score {
	slices.SortStableFunc(w.statements, func(a, b statement) int { return cmp.Compare(a.at, b.at) })
	x := &score{name: w.name(), kind: w.kind, clustered: w.clustered, requests: w.requests, marks: map[view]mark{}, members: map[check]share{}}
	x.isolated = slices.ContainsFunc(w.faults, func(f *fault) bool { return f.isolated })
	x.confessed = slices.ContainsFunc(w.statements, func(s statement) bool { return s.view == inLog && confesses(s) })
	for _, v := range views {
		x.marks[v] = w.mark(v)
	}
	for _, p := range w.pods() {
		for c, passed := range w.checkMember(p) {
			members := x.members[c]
			members.add(passed)
			x.members[c] = members
		}
	}
	if agrees, applies := w.reportAgrees(); applies {
		var report share
		report.add(agrees)
		x.members[inReport] = report
	}
	return x
}

// mark sums up the statements of a view. One that is polled must accuse the same service repeatedly. One
// with a statement for each request must be right for half of them, or wrong for a tenth.
func (w *world) mark(v view) (m mark) {
	all := filter(w.statements, func(s statement) bool { return s.view == v })
	verdicts := map[verdict]int{}
	accusations := map[statement]int{}
	for _, s := range all {
		found := w.judge(s)
		verdicts[found]++
		if found == right && !m.names {
			m.names = true
			m.first = s.at
		}
		if found != wrong {
			continue
		}
		key := statement{by: s.by, about: s.about}
		accusations[key]++
		if !v.isPolled() || accusations[key] >= minAccusations {
			m.accuses = true
			m.example = s.text
		}
	}
	if v.isPerRequest() {
		m.names = m.names && 2*verdicts[right] >= len(all)
		m.accuses = verdicts[wrong] >= minAccusations && 10*verdicts[wrong] >= len(all)
	}
	return m
}

type scores []*score

func (all scores) of(kinds ...kind) scores {
	return filter(all, func(x *score) bool { return slices.Contains(kinds, x.kind) })
}

func (all scores) clusters() scores { return filter(all, func(x *score) bool { return x.clustered }) }

// worlds returns the share of the worlds that have a property.
func (all scores) worlds(has func(*score) bool) (s share) {
	for _, x := range all {
		s.add(has(x))
	}
	return s
}

func (all scores) naming(v view) share {
	return all.worlds(func(x *score) bool { return x.marks[v].names })
}

func (all scores) accusing(v view) share {
	return all.worlds(func(x *score) bool { return x.marks[v].accuses })
}

// passing returns the share of the members of all worlds that pass a check.
func (all scores) passing(c check) (s share) {
	for _, x := range all {
		s.count += x.members[c].count
		s.of += x.members[c].of
	}
	return s
}
