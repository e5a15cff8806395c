package quota

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// For calls at the same time the level is how many a member may have under way: a whole number, and another one for each member. It follows
// from
//
//	sum of max(taken, min(wanted, level)) = limit
//
// since nobody can take back a call. What is left over goes to some members, one each, and after two seconds to others. A member that wants
// more than the stewards have counted asks them first. Two stewards have to agree on each place, so of two members that want the last one
// at the same time only one gets it.

// Phase is how long a member rounds its level the same way.
const Phase = 2 * time.Second

// taken is how many places a member has, or has been given since its last report.
func (r *row) taken() float64 {
	if r.toldAt >= r.heard {
		return max(r.Used, min(r.Want, r.told))
	}
	return r.Used
}

// hold forgets members that have not reported lately, and returns how many places there are for the others.
func (s *Steward) hold(now time.Duration) (places float64) {
	s.wants = s.wants[:0]
	for _, r := range s.rows.All() {
		if r.counts = r.counts && now-r.heard <= refresh; r.counts { // else it would have repeated its report
			s.wants = append(s.wants, r.Want)
		}
	}
	return s.limit - math.Ceil(float64(s.missing)*s.own())
}

// places returns how many places a member may have.
func (s *Steward) places(now time.Duration, of *row) float64 {
	places := s.hold(now)
	sum := func(level float64) (sum float64) {
		for _, r := range s.rows.All() {
			if r.counts {
				sum += max(r.taken(), min(r.Want, level))
			}
		}
		return sum
	}
	if rest := places - sum(Unlimited); rest >= 0 {
		return of.Want + rest
	}
	low, high := 0., places+1 // sum(low) <= places
	for high-low > 1 {
		if level := math.Floor((low + high) / 2); sum(level) > places {
			high = level
		} else {
			low = level
		}
	}
	before, turn := 0., s.turn(now, of) // those whose turn is earlier
	for _, r := range s.rows.All() {
		if r.counts && r.Want > low && r.taken() <= low && s.turn(now, r) < turn {
			before++
		}
	}
	if of.taken() <= low && before < math.Floor(places-sum(low)) {
		return low + 1
	}
	return max(low, of.taken())
}

// turn orders the members, for a while.
func (s *Steward) turn(now time.Duration, r *row) uint64 {
	x := uint64(now / Phase)
	for _, c := range []byte(r.member) {
		x = quorum.Mix(x ^ uint64(c))
	}
	return x
}
