package quota

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A steward hears of the vendor only from members, and one of them may be wrong: its clock, its headers or its program. So no single member
// decides anything for the others:
//
//   - What it has used counts as far as it was told that it may send so much.
//   - What it was refused counts as far as others are refused too, if they have sent something lately.
//   - The limit is that of the member in the middle.
//   - All pause if two members do, with more than half of the calls.
//   - That the vendor accepts calls again is believed once in a while, since one call of each member finds out.

// row is what a member has reported.
type row struct {
	member string
	Report
	life, seq uint64
	counts    bool // it has called lately
	heard     time.Duration
	rate      float64 // a second, that it has used lately
	owes      float64 // what it seems to have used since its last report, which is overdue
	told      float64 // the level that it was told
	toldAt    time.Duration

	credit        float64       // use that is believed at once
	counted       float64       // what was accepted of it in the last minute or so; it can give back no more
	open          float64       // what it has sent in the last second or so, and was not refused yet
	sent, refused float64       // in this epoch
	lately        outcome       // in the last seconds
	openedAt      time.Duration // when it last said that the vendor accepts calls again
}

type outcome struct{ sent, refused float64 }

// Name returns the member's name.
func (r *row) Name() string { return r.member }

// believe returns what a member has used and what it was refused, as far as that can be true.
func (s *Steward) believe(now time.Duration, r *row, used, refused float64) (float64, float64) {
	if s.limit == 0 || s.law.Rate(1) >= Unlimited {
		return max(used, 0), r.refusals(now, used, refused)
	}
	d := Since(now, r.heard)
	unit := min(max(s.unit, 1), max(s.burst/10, 1))
	told := min(r.told, s.limit)
	if now-r.toldAt > Lease {
		told = 0
	}
	r.credit = min(r.credit+d*max(1.25*told, s.own()), max(s.burst/4, 10*unit))
	r.counted *= Fade(d, 60)
	used = max(min(used, r.credit), -r.counted)
	r.open = min(r.open, r.counted)
	refused = r.refusals(now, used, refused)
	r.credit -= used
	r.counted += used - refused
	return used, refused
}

// refusals returns as much of what a member was refused as it has sent lately: the answer may come a report later than the call.
func (r *row) refusals(now time.Duration, used, refused float64) float64 {
	r.open = r.open*Fade(Since(now, r.heard), 1) + max(used, 0)
	refused = min(max(refused, 0), r.open)
	r.open -= refused
	return refused
}

// judge ends an epoch of the law. It returns true if the vendor has nothing left.
func (s *Steward) judge(now time.Duration) (empty bool) {
	var first *row // who was refused most
	sent, refused, lately, unit := 0., 0., outcome{}, max(s.unit, 1)
	for _, r := range s.rows.All() {
		sent, refused = sent+r.sent, refused+r.refused
		left := Fade(Since(now, s.law.at), 3)
		r.lately = outcome{r.lately.sent*left + r.sent, r.lately.refused*left + r.refused}
		lately = outcome{lately.sent + r.lately.sent, lately.refused + r.lately.refused}
		if first == nil || r.refused > first.refused {
			first = r
		}
	}
	if first != nil && first.refused > 0 {
		others := outcome{lately.sent - first.lately.sent, lately.refused - first.lately.refused}
		most := (2*others.refused + 3*unit) / max(others.sent, 1e-9) // chance may treat it so much worse
		refused += min(first.refused, most*first.sent) - first.refused
	}
	for _, r := range s.rows.All() {
		r.sent, r.refused = 0, 0
	}
	s.law.sent, s.law.refused = sent, refused
	return s.law.Judge(now, unit)
}

// elect takes the limit of the member in the middle. While a new one is rolled out, that is the one of most members.
func (s *Steward) elect() {
	count := 0. // that a window allows
	s.voters = s.voters[:0]
	for _, r := range s.rows.All() {
		if r.Limit > 0 {
			s.voters = append(s.voters, r)
		}
	}
	if len(s.voters) == 0 {
		s.limit, s.burst, s.held = 0, 1, false
	} else {
		slices.SortFunc(s.voters, func(a, b *row) int { return cmp.Or(cmp.Compare(a.Limit, b.Limit), cmp.Compare(a.Burst, b.Burst)) })
		r := s.voters[(len(s.voters)-1)/2]
		s.limit, s.burst, s.held = r.Limit, max(r.Burst, 1), r.Held
		if r.Windows {
			count = s.burst
		}
	}
	s.law.Window.Set(count, s.limit)
	s.law.Limit = s.limit
}

// stands reports whether the vendor refuses everything: two members say so, and they have more than half of the calls. What a member wants counts
// as far as it was told that it may send so much.
func (s *Steward) stands(now time.Duration) bool {
	n, standing, paused, all := 0, 0, 0., 0.
	for _, r := range s.rows.All() {
		silence := now - r.heard
		if !r.counts || silence > Late {
			continue
		}
		n++
		want := min(r.Want, max(r.told, s.own()))
		all += want
		if r.Pause > max(silence, LeastWait) {
			standing++
			paused += want
		}
	}
	return standing > 1 && (2*paused > all || 2*standing > n)
}

// tries reports whether a member may find out now if the vendor, which refuses everything, accepts calls again. One does for all.
func (s *Steward) tries(now time.Duration, r *row) bool {
	may := func(r *row) bool { return r.counts && r.Pause > 0 && r.Pause <= Late }
	for _, o := range s.rows.All() {
		if may(o) && o.member < r.member {
			return false
		}
	}
	return may(r) && now >= s.next
}

// opens takes in that a member says that the vendor accepts calls again.
func (s *Steward) opens(now time.Duration, r *row) {
	if now-r.openedAt < mostWait/8 {
		return
	}
	r.openedAt, s.openAt = now, now
	s.law.Window.Opens(now)
	for _, r := range s.rows.All() {
		r.Pause, r.told = 0, 0 // tell them
	}
}

// learnUnit smooths what a usual call costs.
func (s *Steward) learnUnit(unit float64) {
	unit = max(unit, 1)
	if s.unit == 0 {
		s.unit = unit
	}
	s.unit *= math.Pow(min(max(unit/s.unit, .5), 2), 1./8)
}
