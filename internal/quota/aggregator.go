package quota

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
)

// Steward is what a steward knows about one quota. It is not safe for concurrent use.
type Steward struct {
	limit float64 // a second; 0: unknown yet
	burst float64 // that the vendor allows at once
	held  bool    // it is one on calls at the same time
	unit  float64 // what a usual call costs
	law   Law

	at     time.Duration
	openAt time.Duration // when the vendor began to accept calls again
	moves  time.Duration // when the vendor last did not refuse everything
	next   time.Duration // when to find out if it still does
	saved  float64       // what was allowed and not used lately; below 0 if more was used

	rows   container.SortedTable[*row]
	voters []*row
	wants  []float64 // of the members that can be heard
	began  time.Duration
	grown  time.Duration // when there were more members last
	ample  time.Duration // when there last was enough for all

	live, missing int // missing are members that crashed or were cut off, and have not left
}

// NewSteward returns a steward that has heard nobody.
func NewSteward(now time.Duration) *Steward {
	return &Steward{at: now, began: now, grown: now, ample: now, moves: now, openAt: now - LongAgo, live: 1, law: NewLaw(now)}
}

// Meet tells the steward how many members live, how many are missing that did not leave, and which ones live.
func (s *Steward) Meet(live, missing int, has func(member string) bool) {
	if live > s.live {
		s.grown = s.at
	}
	s.live, s.missing = max(live, 1), missing
	for _, r := range s.rows.All() {
		r.counts = r.counts && has(r.member)
	}
}

// own is what a member sends a second if it hears nobody: its part of the limit.
func (s *Steward) own() float64 {
	if s.limit == 0 {
		return Unlimited
	}
	return s.limit / float64(s.live+s.missing)
}

// Report takes in a member's report. life orders processes with the same name, and seq the reports of one.
func (s *Steward) Report(now time.Duration, member string, life, seq uint64, told Report) {
	r := s.rows.Get(member)
	if r == nil {
		r = &row{member: member, told: Unlimited, toldAt: now - refresh, heard: now - Tick, openedAt: now - LongAgo}
		s.rows.Set(r)
	}
	if life < r.life || life == r.life && seq <= r.seq {
		return // it was overtaken
	}
	used, refused := told.Lately, 0.
	if r.counts && r.life == life {
		used, refused = told.Used-r.Used, told.Refused-r.Refused // used falls if a call has cost less than expected
	}
	s.learnUnit(told.Unit)
	used, refused = s.believe(now, r, used, refused)
	if d := Since(now, r.heard); d > 0 {
		r.rate += (1 - Fade(d, 1)) * (used/d - r.rate)
	}
	r.Report, r.life, r.seq, r.counts, r.heard = told, life, seq, told.Next > 0, now
	if told.Opens {
		s.opens(now, r)
	}
	s.elect()
	if s.held {
		return
	}
	s.saved -= used - r.owes // refused calls count too, or else refusals would raise the level
	r.owes = 0
	s.law.Window.Accepted(now, used-refused)
	if refused > 0 {
		s.next = now + s.law.Window.Next(now, s.moves)
	}
	if now >= s.law.at {
		r.sent, r.refused = r.sent+max(used, 0), r.refused+refused
	}
	if s.law.Count(now, max(used, 0), refused, max(s.unit, 1)) && s.judge(now) {
		s.saved = min(s.saved, 0)
	}
}

// level returns how much each member may send a second.
func (s *Steward) level(now time.Duration) float64 {
	if s.law.Count(now, 0, 0, max(s.unit, 1)) {
		s.judge(now)
	}
	s.wants = s.wants[:0]
	sum, greatest, short := 0., 0., 0.
	unseen := float64(s.missing) * s.own() // the missing ones go on with their part, and so may others who are cut off
	grows := now-s.grown < 2*Lease
	if heard := s.rows.Len(); grows { // while lists of members differ, as many again may report elsewhere
		unseen += float64(max(min(s.live-heard, heard-1), 0)) * s.own()
	}
	for _, r := range s.rows.All() {
		silence := now - r.heard
		if r.counts = r.counts && silence < Missed; !r.counts {
			continue
		}
		if silence > Lease { // until then it goes on at its level
			unseen += min(max(r.rate, r.Want), s.own())
			continue
		}
		if silence > time.Duration(r.Next+1)*Tick { // it goes on, whether it is heard or not
			x := r.rate*silence.Seconds() - r.owes
			r.owes += x
			s.saved -= x
		}
		s.wants = append(s.wants, r.Want)
		sum += r.Want
		greatest = max(greatest, r.Want)
		if r.Want > r.told {
			short++
		}
	}
	if s.stands(now) {
		found := false
		if now-s.moves > 3*Epoch { // shorter pauses are those of a bucket that is empty
			found = s.law.Pause(now, s.moves)
		}
		s.saved += Since(now, s.at) * max(min(s.law.Rate(1), Unlimited/1e3)-sum, 0) // only what nobody wants is saved up
		s.saved, s.at = min(max(s.saved, 0), s.law.AtOnce(s.burst)), now
		if found {
			s.saved = s.law.AtOnce(s.burst)
		}
		return 0
	}
	s.moves = now
	part := 1.
	if s.limit > 0 {
		part = max(1-unseen/s.limit, .01)
	}
	rate := s.law.Rate(part)
	if rate >= Unlimited {
		return Unlimited
	}
	d := Since(now, s.at)
	s.at = now
	if grows && s.rows.Len() > 1 { // what seems to be left may have been used by members that report elsewhere
		s.saved = min(s.saved+d*rate, max(s.saved, 0))
	} else {
		s.saved += d * rate
	}
	s.saved = max(s.saved, -rate)
	if sum >= rate && s.law.Right < Unlimited {
		s.saved = min(s.saved, .3*rate)
	} else if sum >= rate {
		s.saved = min(s.saved, max(rate, s.law.AtOnce(s.burst)))
	} else if free := s.law.AtOnce(s.burst); free > 2*s.limit && s.law.Right >= Unlimited { // else the members have it
		s.saved = min(s.saved, free)
	} else {
		s.saved = min(s.saved, 0) // nobody had to wait
	}
	// The vendor's burst stands for what members have in their buckets. Those who are short have spent theirs, and pay it back slowly,
	// since a wave may be over by then. A fleet that changes needs it back at once.
	spent := 0.
	if sum < rate {
		s.ample = now
	} else if unseen == 0 && !grows {
		spent = .8 * min(s.burst, rate) * short / float64(s.live) * Fade(Since(now, s.ample), 60)
	}
	rate = max(rate+(s.saved+spent)/2, .05*rate)
	if s.limit > 0 {
		rate = min(rate, 3*s.limit)
	}
	rate = min(rate, 8*max(s.law.Window.Left(now), 0))
	if sum <= rate { // one member alone may take all that is free
		return greatest + rate - sum
	}
	return fill(s.wants, rate)
}

// fill returns the level l at which the sum of min(want, l) is total, which is less than all want. It sorts the wants.
func fill(wants []float64, total float64) float64 {
	slices.Sort(wants)
	for i, want := range wants {
		if rest := float64(len(wants) - i); want*rest >= total {
			return total / rest
		}
		total -= want
	}
	return Unlimited
}

// Answer returns what to tell a member that has reported. A steward that is new and has not heard everybody yet says
// nothing.
func (s *Steward) Answer(now time.Duration, member string) (Answer, bool) {
	r := s.rows.Get(member)
	if r == nil || now-s.began < 2*Tick {
		return Answer{}, false
	}
	a := s.decide(now)
	a.Level = s.levelOf(now, r, a.Level)
	r.told, r.toldAt = a.Level, now
	return a, true
}

// Tick is to be called once a tick. It calls tell for each member that needs to hear the level.
func (s *Steward) Tick(now time.Duration, tell func(member string, a Answer)) {
	a := s.decide(now)
	s.rows.DropFunc(func(r *row) bool { return !r.counts && now-r.heard > forgotten })
	if now-s.began < 2*Tick {
		return
	}
	for _, r := range s.rows.All() {
		a := a
		a.Level = s.levelOf(now, r, a.Level)
		reach := 2*r.Want + s.own() // a higher level means nothing to this member
		if r.counts && (math.Abs(min(a.Level, reach)-min(r.told, reach)) > .05*min(r.told, reach) || now-r.toldAt >= refresh) {
			r.told, r.toldAt = a.Level, now
			tell(r.member, a)
		}
	}
}

// levelOf returns the level of one member, if that of all the others is known.
func (s *Steward) levelOf(now time.Duration, r *row, level float64) float64 {
	if s.held {
		return s.places(now, r)
	} else if level == 0 && s.tries(now, r) {
		return max(s.unit, 1) / Tick.Seconds() // one call, soon
	}
	return level
}

func (s *Steward) decide(now time.Duration) Answer {
	a := Answer{Limit: s.limit, Opens: now-s.openAt < Epoch}
	if s.held { // the level is another one for each member
		s.hold(now)
	} else if a.Level = s.level(now); s.limit > 0 {
		a.Others = max(s.limit-s.law.Rate(1), 0)
	}
	for _, want := range s.wants {
		a.Wanted += want
	}
	return a
}
