package routing

import (
	"math/bits"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
)

// CallsLeave reports whether new calls leave e because it is overdue: reason 3. write is Call.Write.
func (s *Set) CallsLeave(e Endpoint, write bool, now time.Duration) bool {
	return e.History().Outcomes.OnlyOverdue() && !s.leftToBalancer(e, now) && s.anotherKeepsUp(e.History(), write, now)
}

// leftToBalancer reports whether load balancing already keeps most calls from the overdue endpoint e.
// The few calls that it still gets must not be withheld then: they show its recovery, and without them a
// partial ejection grows into a full one.
func (s *Set) leftToBalancer(e Endpoint, now time.Duration) bool {
	at := slices.IndexFunc(s.Endpoints, func(other Endpoint) bool { return other.History() == e.History() })
	if at < 0 {
		return false // The endpoint has just been removed.
	}
	var overdue, healthy, busiest int
	for set := s.Table.SiblingsOf(at); set != 0; set &= set - 1 {
		switch sibling := s.Endpoints[bits.TrailingZeros64(set)]; {
		case sibling.History().Outcomes.OnlyOverdue():
			overdue++
		case s.CanServe(sibling, now):
			healthy++
			busiest = max(busiest, sibling.AwaitingResponse())
		}
	}
	if overdue >= healthy {
		// Counting e, most are overdue. The balancer then often draws two overdue endpoints, and outlier
		// ejection may remove only half of all endpoints.
		return false
	}
	return !outlier.ExceedsSibling(float64(e.AwaitingResponse()), float64(busiest))
}

// anotherKeepsUp reports whether a call would go from the overdue endpoint to one that has no queue,
// and to none that seems broken.
func (s *Set) anotherKeepsUp(overdue *History, write bool, now time.Duration) bool {
	var candidates, broken, keepUp uint64
	for i, other := range s.Endpoints {
		if other.History() == overdue || !s.Table.InUse(i) || !s.CanServe(other, now) {
			continue
		}
		candidates |= 1 << i
		if seemsBroken(other, overdue, write, now) {
			broken |= 1 << i
		}
		if load := other.LimiterState(); overdue.Outcomes.YieldsTo(other.History().Outcomes, load.InFlight, load.LongestWait, load.Baseline) {
			keepUp |= 1 << i
		}
	}
	nearest := s.Table.NearestOf(candidates)
	return nearest&keepUp != 0 && nearest&broken == 0
}

// seemsBroken reports whether e would probably serve a call worse than the overdue endpoint, which may
// only be pausing.
func seemsBroken(e Endpoint, overdue *History, write bool, now time.Duration) bool {
	if e.CheckFails() {
		return true // A check that fails everywhere counts here, because a pause fails that endpoint's check too.
	}
	own := e.History()
	if own.Calls.ServesNothingSince(&overdue.Calls, overdue.Outcomes, now) {
		return true
	}
	return write && own.Writes.ServesNothingSince(&overdue.Writes, overdue.Outcomes, now)
}
