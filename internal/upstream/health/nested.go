package health

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// This file lets a call that is made within an attempt at the same endpoint share that attempt's
// admission. Otherwise the outer attempt would hold the only probe or slot, the inner call would be
// rejected, and nothing would ever reach the endpoint again.

// These are how many inner calls may be in flight that do not use the context of their outer attempt.
// New outer calls take such slots too. If an idle endpoint had too few for both, its outer attempts
// would time out, and that would keep its concurrency limit low for ever. A failing or overloaded
// endpoint gets only a few, because they are exempt from that limit.
const (
	maxNestedSlotsBusy = 16
	maxNestedSlotsIdle = 4096
)

// An endpoint counts as idle if one of its last idleSamples attempts has succeeded within idleLatencyFactor times
// its baseline latency, or within a fraction of its timeout. The baseline follows the fastest responses, so
// it is too strict for an endpoint whose latency varies. The fraction is too strict for a slow endpoint.
const (
	idleSamples        = 8
	idleLatencyFactor  = 2
	idleTimeoutDivisor = 8
)

// nestedSlotsExpire is how long those slots last at a busy or throttled endpoint. Any call can take one,
// so they must not weaken the limit for the whole of a lasting overload.
const nestedSlotsExpire = 30 * time.Second

// nesting recognises inner calls that have a context of their own, such as the request for an access
// token. It learns that there are any when an attempt fails with its own breaker's rejection.
type nesting struct {
	slots     atomic.Int32 // doubles with each such failure; reset when restrictions end
	learnedAt atomic.Int64 // the time of the last such failure
	inFlight  atomic.Int32 // calls that have a slot
	outer     atomic.Int32 // attempts in flight that were admitted under a restriction
	idleFor   atomic.Int32 // for how many further attempts the endpoint counts as idle
}

// admitNested reports whether the attempt is made within another one at the same endpoint.
func (at *Attempt) admitNested(now time.Duration) bool {
	r := at.record
	n := &at.record.nesting
	if at.advice.Overridden() {
		return false
	}
	if at.terms.Permits(r, now) {
		return true
	}
	busy := !n.idle() || throttles(at.advice)
	if busy && now-time.Duration(n.learnedAt.Load()) > nestedSlotsExpire {
		n.slots.Store(0)
	}
	if n.slots.Load() == 0 || n.outer.Load() == 0 {
		return false // No inner call is expected.
	}
	if at.n > First || at.terms.Sheddable() { // The few slots are kept for calls that need them more.
		return false
	}
	at.borrows = n.inFlight.Add(1) <= n.slots.Load()
	if !at.borrows {
		n.inFlight.Add(-1)
	}
	return at.borrows
}

// MayNest reports whether a call with the given Terms may be an inner one, and so must not wait for
// the attempt around it to end.
func (r *Record) MayNest(t *attempts.Terms, now time.Duration) bool {
	n := &r.nesting
	return t.Permits(r, now) || n.outer.Load() > 0 && n.inFlight.Load() < n.slots.Load()
}

// beginNesting begins an attempt that was admitted under a restriction. It gets a permit only if an
// inner call is likely to be rejected, because that allocates.
func (at *Attempt) beginNesting() {
	r := at.record
	a := at.advice
	r.nesting.outer.Add(1)
	w := r.Shared.LimiterState(at.Start)
	full := w.MissingResponses || w.Limit > 0 && float64(w.InFlight+1) > w.Limit
	clusterRejects := throttles(a) || a.Outage.Down()
	mayReject := full || at.Probe || clusterRejects
	if mayReject || r.nesting.slots.Load() != 0 {
		at.permit = attempts.NewPermit(at.terms, r, r.Service, at.Start)
	}
}

// endNesting releases the attempt's permit or nested slot. err is its error, if that is known.
func (at *Attempt) endNesting(err error) {
	n := &at.record.nesting
	if at.borrows {
		n.inFlight.Add(-1)
	}
	if at.permit != nil {
		at.permit.End()
	}
	if at.restricted {
		n.outer.Add(-1)
	}
	if rejection, ok := errors.AsType[attempts.Rejection](err); ok && at.record.Made(rejection) {
		n.learnedAt.Store(int64(clock.Now()))
		n.resize(max(2*n.slots.Load(), 1))
	} else if n.slots.Load() != 0 {
		n.recordResponse(err == nil && at.wasFast())
	}
	at.borrows = false
	at.restricted = false
	at.permit = nil
}

// wasFast reports whether an attempt that has ended cannot have waited long at its endpoint.
func (at *Attempt) wasFast() bool {
	baseline := at.record.Shared.LimiterState(at.Ended).Baseline
	return at.Took > 0 && at.Took <= max(idleLatencyFactor*baseline, at.limit.Timeout/idleTimeoutDivisor)
}

// recordResponse records whether an attempt was a fast success, and withdraws the slots that a busy endpoint must
// not have.
func (n *nesting) recordResponse(fast bool) {
	if fast {
		n.idleFor.Store(idleSamples)
		return
	}
	n.idleFor.Store(max(n.idleFor.Load()-1, 0))
	n.resize(n.slots.Load())
}

func (n *nesting) idle() bool { return n.idleFor.Load() > 0 }

// resize sets the number of slots, up to the most that the endpoint may have now.
func (n *nesting) resize(slots int32) {
	most := int32(maxNestedSlotsBusy)
	if n.idle() {
		most = maxNestedSlotsIdle
	}
	n.slots.Store(min(slots, most))
}
