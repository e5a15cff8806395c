package balancer

import (
	"math/bits"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// selection tracks which endpoints a call has used, and finds the next one. Picker decides which of
// its methods to call.
type selection struct {
	at          int    // the current endpoint
	tried       uint64 // bit set of the endpoints that attempts were sent to
	refusedBy   uint64 // bit set of the endpoints that have refused since the last attempt was sent
	unreachedAt uint64 // bit of the unreached endpoint whose attempt this one takes over
	spilledOver bool   // startSpillover has been called
	repeated    bool   // a retry has gone to an endpoint that the call had already tried
}

// maySpillOver reports whether the call may be diverted if its current attempt fails or is refused.
// To divert it, call startSpillover.
func (s *selection) maySpillOver(t *Table) bool { return t.len() > 1 && !s.spilledOver }

// hasHealthySibling reports whether the call should be retried at another preferred endpoint
// instead of being diverted: the endpoint at which it failed is not restricted, and a sibling is
// healthy. Otherwise every call that fails by chance would leave the zone.
func (s *selection) hasHealthySibling(t *Table, v View) bool {
	if s.impaired(v) {
		return false
	}
	for left := t.preferredSet &^ (t.off | s.tried | 1<<s.at); left != 0; left &= left - 1 {
		if i := bits.TrailingZeros64(left); v.Clean(i) && v.EjectedShare(i) == 0 && v.Retries(i) == inspect.RetryAll {
			return true
		}
	}
	return false
}

// impaired reports whether the current endpoint is restricted or its breaker is open, so that a
// failure there is no chance.
func (s *selection) impaired(v View) bool {
	return v.Restricted(s.at) || v.Retries(s.at) == inspect.RetryNone
}

// startSpillover returns an iterator over the endpoints that may accept a diverted call; see rule
// 4. siblings says whether preferred endpoints qualify. healthyOnly excludes those that are
// restricted or slow, because if all are slow, the call would only add to their load.
func (s *selection) startSpillover(t *Table, v View, siblings, healthyOnly bool) spilloverIterator {
	s.spilledOver = true
	e := spilloverIterator{table: t, skip: t.off | s.tried | s.refusedBy | 1<<s.at}
	if !siblings {
		e.tier = 1
	}
	for left := t.preferredSet &^ e.skip; healthyOnly && left != 0; left &= left - 1 {
		if i := bits.TrailingZeros64(left); v.Restricted(i) || v.Slow(i) {
			e.skip |= 1 << i
		}
	}
	return e
}

// spilloverIterator iterates over the endpoints that accept a diverted call, nearest first.
type spilloverIterator struct {
	table  *Table
	tier   int    // the next tier to examine
	skip   uint64 // the endpoints that the call has tried, and those out of use
	accept uint64 // the endpoints of the current tier that accept the call and have not been returned
}

// next returns one of the nearest remaining endpoints that accept the call. It returns false if
// there are no more.
func (e *spilloverIterator) next(v View) (endpoint int, ok bool) {
	for e.accept == 0 {
		if e.tier == len(e.table.tiers) {
			return 0, false
		}
		ask := e.table.tiers[e.tier] &^ e.skip
		e.tier++
		for ; ask != 0; ask &= ask - 1 {
			if i := bits.TrailingZeros64(ask); v.AcceptsSpillover(i) && !v.RetriesPaused(i) {
				e.accept |= 1 << i
			}
		}
	}
	endpoint = e.table.choose(v, e.accept)
	e.accept &^= 1 << endpoint
	return endpoint, true
}

// refused records that the endpoint's breaker has refused the attempt, so that nothing was sent. It
// reports whether there is another endpoint to try, and moves the call there. throttled means that
// the attempt must not move on, because it was a throttled first attempt.
//
// An attempt that takes over an unreached one goes only to endpoints that the call has not tried.
// If none of them accepts it, the call returns to the endpoint that was not reached.
func (s *selection) refused(t *Table, v View, throttled bool) bool {
	s.refusedBy |= 1 << s.at
	switch {
	case !throttled && s.next(t, v, s.tried|s.refusedBy):
		return true
	case s.unreachedAt != 0:
		s.at = bits.TrailingZeros64(s.unreachedAt)
		return false
	}
	return !throttled && s.tried != 0 && s.next(t, v, s.refusedBy)
}

// unreached records that the attempt has failed without reaching the endpoint. It moves the call
// to an endpoint that it has not tried yet, and returns false if there is none. The new attempt
// can be sent at once and needs no token.
func (s *selection) unreached(t *Table, v View) bool {
	missed := uint64(1) << s.at
	s.tried |= missed
	if t.len() == 1 || !s.next(t, v, s.tried|s.refusedBy) {
		return false
	}
	s.unreachedAt = missed
	s.skipUnreachable(t, v) // otherwise the call may wait for one connection after another
	return true
}

// bypassesThrottle reports whether a throttled first attempt moves on nevertheless. It does if this
// member's last attempt did not reach the endpoint, while another one is reachable. The endpoint is
// then probably a pod that has gone but is still listed, so the refusal protects nothing.
func (s *selection) bypassesThrottle(t *Table, v View) bool {
	return v.Unreachable(s.at) && s.skipUnreachable(t, v)
}

// moveAside moves a first attempt that only this member has refused to one of the nearest other
// endpoints. It skips restricted preferred endpoints: if all siblings are overloaded, a call that
// tries one after the other would undo the throttling. It returns false if there are no others.
func (s *selection) moveAside(t *Table, v View) bool {
	skip := s.tried | s.refusedBy | 1<<s.at
	for i := range t.len() {
		if t.IsPreferred(i) && v.Restricted(i) {
			skip |= 1 << i
		}
	}
	return s.next(t, v, skip)
}

// skipUnreachable moves the call past endpoints that the last attempt did not reach. If there are
// no others, it returns false and changes nothing.
func (s *selection) skipUnreachable(t *Table, v View) bool {
	first := *s
	for v.Unreachable(s.at) {
		s.refusedBy |= 1 << s.at
		if !s.next(t, v, s.tried|s.refusedBy) {
			*s = first
			return false
		}
	}
	return true
}

// next moves the call to one of the nearest endpoints that are not in the set skip. It returns
// false if there is none.
func (s *selection) next(t *Table, v View, skip uint64) bool {
	for _, tier := range t.tiers {
		if left := tier &^ (skip | t.off); left != 0 {
			s.at = t.choose(v, left)
			return true
		}
	}
	return false
}

// failed records that the attempt was sent and has failed, and returns the endpoint for a retry. If
// no endpoint accepts one, it returns false and an endpoint whose refusal gives the reason, or -1.
func (s *selection) failed(t *Table, v View) (endpoint int, ok bool) {
	s.tried |= 1 << s.at
	return t.retry(v, s.tried, s.repeated)
}

// retry moves the call to the endpoint for its retry. Call it after the backoff delay, with the
// endpoint that failed has returned. It chooses again, because the state may have changed during
// the delay. If no endpoint accepts the retry any more, it returns false and moves the call to the
// given endpoint, whose refusal will give the reason.
func (s *selection) retry(t *Table, v View, endpoint int) bool {
	s.at, s.refusedBy, s.unreachedAt = endpoint, 0, 0
	if t.len() == 1 {
		return true
	}
	at, ok := t.retry(v, s.tried, s.repeated)
	if ok {
		s.at, s.repeated = at, s.repeated || s.tried&(1<<at) != 0
	}
	return ok
}

// stranded reports whether the call may become an early probe by rule 5. Call it after refused has
// returned false.
func (s *selection) stranded(t *Table) bool { return s.tried == s.unreachedAt && t.len() > 1 }

// lastResort moves the call to the endpoint whose breaker has been open longest, among those that
// have refused the call. It returns false if none of the refusals came from the member's local
// breaker.
func (s *selection) lastResort(t *Table, v View) bool {
	var longest time.Duration
	for _, tier := range t.tiers {
		for asked := tier & s.refusedBy; asked != 0; asked &= asked - 1 {
			i := bits.TrailingZeros64(asked)
			if d := v.OpenFor(i); d > longest {
				s.at, longest = i, d
			}
		}
	}
	return longest > 0
}
