package backoff

import (
	"math"
	"time"
)

// Pause is the wait before a retry, with everything that determines it: the backoff, the
// wait that the endpoint asked this call for, the pause that the cluster shares, and the
// caller's deadline. It is pure; callers pass in the random numbers.
type Pause struct {
	Backoff Backoff
	Retry   int           // number of the retry, starting at 1
	Typical time.Duration // how long the endpoint usually takes to answer, or 0 if unknown

	// Floor is the least wait, because the endpoint has asked this call for it. If it is
	// longer than Backoff.MaxAsked, there is no retry. Up to a quarter is added as jitter,
	// so that calls which were all told the same time do not return in the same instant.
	Floor time.Duration

	// Shared is how much longer all members pause their retries to the endpoint. The
	// retries that have piled up by then are spread over the time after the pause; see
	// spread.
	Shared time.Duration

	// Room is the time that the wait must be shorter than to be of any use: the time left
	// to the deadline, less the time for an answer. It is NoDeadline if there is no
	// deadline.
	Room time.Duration
}

// NoDeadline is the Room of a call that has no deadline.
const NoDeadline = time.Duration(math.MaxInt64)

// Draw draws the wait. u and v must be uniform in [0, 1). If there is no room for a wait,
// or if the endpoint asks for too long a one, Draw returns false and the wait that would
// have been necessary.
//
// The cluster spreads retries over more time than a single member would. If that does not
// fit into the room, the wait is drawn from the time that does, so that no call ends only
// because its retry was to be spread.
func (p Pause) Draw(u, v float64) (wait time.Duration, ok bool) {
	alone, room := p.Backoff, max(p.Room-1, 0)
	alone.Failing = 0
	longest := max(alone.Longest(p.Retry, p.Typical), min(p.Backoff.Longest(p.Retry, p.Typical), room))
	wait = draw(longest, u)
	if p.Shared > 0 {
		wait = p.Shared + max(min(max(wait, p.spread(v)), room-p.Shared), 0)
	}
	asked, ok := p.Backoff.LeastWait(p.Floor)
	if wait <= asked {
		if p.Shared == 0 && longest > asked { // u is known to be small here, so it is stretched over its range again
			u = min(u*float64(longest)/float64(max(asked, 1)), 1)
		}
		wait = asked + draw(max(min(asked/4, (room-asked)/2, NoDeadline-asked), 0), u)
	}
	return wait, ok && wait < p.Room
}

// spread returns how long after the end of a shared pause a retry comes, unless its backoff
// is longer. That is up to half of what was left of the pause when the call failed, and
// later is more likely than sooner.
//
// As far as one can know, calls fail at a constant rate during a pause, and all their
// retries come after it. Spreading them over half of its length is in proportion to what
// has piled up, so that the load afterwards does not depend on how long the pause was. But
// calls that failed late have little time left, and retry soon. With uniform waits they
// would crowd the first moments, at ten times the rate at which calls failed. With the
// square root of a uniform number, which gives a triangular distribution, the load begins
// at four times that rate, whatever the length, and falls to nothing. A fixed spread would
// suit only one length and delay every retry after a shorter pause, and so would a minimum.
func (p Pause) spread(v float64) time.Duration { return draw(p.Shared/2, math.Sqrt(v)) }

// draw returns a duration that is uniform within [0, longest], both ends included, if u is
// uniform in [0, 1).
func draw(longest time.Duration, u float64) time.Duration {
	return min(time.Duration(u*(float64(longest)+1)), longest)
}
