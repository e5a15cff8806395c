package balancer

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// way tracks which endpoints a call has used, and finds the next one; Course decides which of its methods to ask.
type way struct {
	at     int
	tried  uint64 // endpoints that attempts were sent to, as a set of bits
	passed uint64 // endpoints that have refused since the last attempt was sent
	missed uint64 // the endpoint that the attempt before this one did not reach, if this one takes it over
	asked  bool   // leave has been called
}

// mayLeave reports whether the call may be diverted if its present attempt fails or is refused.
// To divert it, call leave.
func (w *way) mayLeave(t *Table) bool { return t.len() > 1 && !w.asked }

// hasSibling reports whether the call had better be retried at another endpoint of home than diverted: the endpoint at which it
// has failed is not in trouble, and one that is as near does well. Or else each call that fails by chance would leave the zone.
func (w *way) hasSibling(t *Table, v View) bool {
	if v.InTrouble(w.at) {
		return false
	}
	for left := t.homes &^ (t.off | w.tried | 1<<w.at); left != 0; left &= left - 1 {
		if i := bits.TrailingZeros64(left); v.Clean(i) && v.Avoid(i) == 0 && v.Retries(i) == coord.RetryAll {
			return true
		}
	}
	return false
}

// leave returns the endpoints that may accept the call when it leaves home; see rule 4. siblings says whether those of home may, and
// well that only those of them may that do well: where all are slow, it would be one more call for them.
func (w *way) leave(t *Table, v View, siblings, well bool) elsewhere {
	w.asked = true
	e := elsewhere{table: t, skip: t.off | w.tried | w.passed | 1<<w.at}
	if !siblings {
		e.tier = 1
	}
	for left := t.homes &^ e.skip; well && left != 0; left &= left - 1 {
		if i := bits.TrailingZeros64(left); v.InTrouble(i) || v.Slow(i) {
			e.skip |= 1 << i
		}
	}
	return e
}

// elsewhere iterates over the endpoints that accept a call which leaves home.
type elsewhere struct {
	table  *Table
	tier   int    // the first one whose endpoints have not been asked
	skip   uint64 // the endpoints that the call has tried, and those out of use
	accept uint64 // the endpoints of the present tier that accept the call and have not been returned
}

// next returns one of the nearest endpoints that accept the call, and another one with each call
// of next. It returns false if there are no more.
func (e *elsewhere) next(v View) (endpoint int, ok bool) {
	for e.accept == 0 {
		if e.tier == len(e.table.tiers) {
			return 0, false
		}
		ask := e.table.tiers[e.tier] &^ e.skip
		e.tier++
		for ; ask != 0; ask &= ask - 1 {
			if i := bits.TrailingZeros64(ask); v.Takes(i) && !v.LetAlone(i) {
				e.accept |= 1 << i
			}
		}
	}
	endpoint = e.table.choose(v, e.accept)
	e.accept &^= 1 << endpoint
	return endpoint, true
}

// refused records that the breaker of the endpoint has refused the attempt, so that nothing was
// sent. It reports whether there is another endpoint to ask, and moves the call there. stays says
// that the refused attempt must not move on, because it was a first attempt that the cluster has
// dimmed.
//
// An attempt that takes over one which did not reach its endpoint goes only to endpoints that the call
// has not tried. If none of them accepts it, the call is back at the endpoint that was not reached.
func (w *way) refused(t *Table, v View, stays bool) bool {
	w.passed |= 1 << w.at
	switch {
	case !stays && w.next(t, v, w.tried|w.passed):
		return true
	case w.missed != 0:
		w.at = bits.TrailingZeros64(w.missed)
		return false
	}
	return !stays && w.tried != 0 && w.next(t, v, w.passed)
}

// unreached records that the attempt has failed without reaching the endpoint. It moves the call
// to an endpoint that it has not tried yet, and returns false if there is none. The new attempt
// can be sent at once and needs no token.
func (w *way) unreached(t *Table, v View) bool {
	missed := uint64(1) << w.at
	w.tried |= missed
	if t.len() == 1 || !w.next(t, v, w.tried|w.passed) {
		return false
	}
	w.missed = missed
	w.reachable(t, v) // or else the call may wait for a connection again and again
	return true
}

// passes handles a first attempt that the cluster has dimmed. It reports whether the call moves on all
// the same. That is so if this member's last attempt there did not reach the endpoint, while it can reach
// another one: then the endpoint is probably a pod that has gone and is still listed, and a refusal
// protects nobody.
func (w *way) passes(t *Table, v View) bool { return v.Lost(w.at) && w.reachable(t, v) }

// aside moves a first attempt that this member alone has refused to one of the nearest other endpoints. Those at home that are in trouble too do not count: if all siblings are overloaded, a
// call that asks one after the other would undo the dimming. It returns false if there are no others.
func (w *way) aside(t *Table, v View) bool {
	skip := w.tried | w.passed | 1<<w.at
	for i := range t.len() {
		if t.IsHome(i) && v.InTrouble(i) {
			skip |= 1 << i
		}
	}
	return w.next(t, v, skip)
}

// reachable moves the call past endpoints that the last attempt did not reach. If there are no others
// it returns false and changes nothing.
func (w *way) reachable(t *Table, v View) bool {
	first := *w
	for v.Lost(w.at) {
		w.passed |= 1 << w.at
		if !w.next(t, v, w.tried|w.passed) {
			*w = first
			return false
		}
	}
	return true
}

// next moves the call to one of the nearest endpoints that are not in the set skip. It returns
// false if there is none.
func (w *way) next(t *Table, v View, skip uint64) bool {
	for _, tier := range t.tiers {
		if left := tier &^ (skip | t.off); left != 0 {
			w.at = t.choose(v, left)
			return true
		}
	}
	return false
}

// failed records that the attempt was sent and has failed, and returns the endpoint for a retry.
// If no endpoint accepts one, failed returns false and the endpoint whose refusal says why, or
// -1.
func (w *way) failed(t *Table, v View) (endpoint int, ok bool) {
	w.tried |= 1 << w.at
	return t.retry(v, w.tried)
}

// retry moves the call to the endpoint for its retry. Call it after the wait before the retry,
// with the endpoint that failed has returned. retry chooses again, because much may have changed
// during the wait. If no endpoint accepts the retry any more, it returns false and moves the call
// to the given endpoint, whose refusal will say why.
func (w *way) retry(t *Table, v View, endpoint int) bool {
	w.at, w.passed, w.missed = endpoint, 0, 0
	if t.len() == 1 {
		return true
	}
	at, ok := t.retry(v, w.tried)
	if ok {
		w.at = at
	}
	return ok
}

// resortEvery is the shortest time between two early probes by a member. It limits what dead
// endpoints get, however many calls and endpoints there are.
const resortEvery = 250 * time.Millisecond

// Resort remembers when a member last looked for a last resort. It is safe for concurrent use.
type Resort struct{ last atomic.Int64 }

// Begin sets the time from which the first early probe has to wait.
func (r *Resort) Begin(now time.Duration) { r.last.Store(int64(now)) }

// Due reports whether a call may be an early probe now. If so, others have to wait again.
func (r *Resort) Due(now time.Duration) bool {
	last := r.last.Load()
	return now-time.Duration(last) >= resortEvery && r.last.CompareAndSwap(last, int64(now))
}

// stranded reports whether the call may become an early probe by rule 5. Call it after refused has returned false.
func (w *way) stranded(t *Table) bool { return w.tried == w.missed && t.len() > 1 }

// lastResort moves the call to the endpoint whose breaker has been open longest, among those that
// have refused the call. It returns false if none of them was refused by the member's own
// breaker.
func (w *way) lastResort(t *Table, v View) bool {
	var longest time.Duration
	for _, tier := range t.tiers {
		for asked := tier & w.passed; asked != 0; asked &= asked - 1 {
			i := bits.TrailingZeros64(asked)
			if d := v.OpenFor(i); d > longest {
				w.at, longest = i, d
			}
		}
	}
	return longest > 0
}
