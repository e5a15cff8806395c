package quota

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// For a concurrency limit, the level is the number of calls that a member may have in flight. It is
// a whole number that differs between members. Because an in-flight call cannot be revoked, the
// common level solves
//
//	sum of max(taken, min(wanted, level)) = limit
//
// Leftover slots go to some members, one each, and rotate every two seconds. A member that wants
// more than the aggregators have acknowledged asks them first. Two aggregators must agree on each
// slot, so if two members want the last one at the same time, only one gets it.

// RotationPeriod is how long a member's fractional share of slots is rounded in the same direction.
const RotationPeriod = 2 * time.Second

// taken returns how many slots a member uses, or has been granted since its last report.
func (r *memberState) taken() float64 {
	if r.levelSentAt >= r.reportedAt {
		return max(r.Used, min(r.Want, r.level))
	}
	return r.Used
}

// availableSlots deactivates members without a recent report, and returns how many slots there are
// for the others.
func (s *Aggregator) availableSlots(now time.Duration) (slots float64) {
	s.wants = s.wants[:0]
	for _, r := range s.members.All() {
		// An active member would have repeated its report.
		r.active = r.active && now-r.reportedAt <= refreshInterval
		if r.active {
			s.wants = append(s.wants, r.Want)
		}
	}
	return s.limit - math.Ceil(float64(s.missing)*s.equalShare())
}

// slotsFor returns how many slots a member may use.
func (s *Aggregator) slotsFor(now time.Duration, of *memberState) float64 {
	slots := s.availableSlots(now)
	sum := func(level float64) (sum float64) {
		for _, r := range s.members.All() {
			if r.active {
				sum += max(r.taken(), min(r.Want, level))
			}
		}
		return sum
	}
	if rest := slots - sum(Unlimited); rest >= 0 {
		return of.Want + rest
	}
	low, high := 0., slots+1 // invariant: sum(low) <= slots
	for high-low > 1 {
		if level := math.Floor((low + high) / 2); sum(level) > slots {
			high = level
		} else {
			low = level
		}
	}
	key := s.rotationKey(now, of)
	ahead := 0.0 // the members that come earlier in the rotation
	for _, r := range s.members.All() {
		wantsExtraSlot := r.active && r.Want > low && r.taken() <= low
		if wantsExtraSlot && s.rotationKey(now, r) < key {
			ahead++
		}
	}
	if of.taken() <= low && ahead < math.Floor(slots-sum(low)) {
		return low + 1
	}
	return max(low, of.taken())
}

// rotationKey orders the members pseudo-randomly for one RotationPeriod.
func (s *Aggregator) rotationKey(now time.Duration, r *memberState) uint64 {
	x := uint64(now / RotationPeriod)
	for _, c := range []byte(r.member) {
		x = quorum.Mix(x ^ uint64(c))
	}
	return x
}
