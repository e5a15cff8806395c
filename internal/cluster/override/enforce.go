package override

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Enforcer combines the cluster's advice about one endpoint with operators' overrides into the
// advice in force. The zero value is ready for use.
type Enforcer struct {
	overrides model.Overrides
	asOf      time.Duration // when the admission override took effect here
	offAt     time.Duration // when the retry override took effect here
	frozen    *model.Advice // the advice in force when a freeze began
	since     time.Duration // when the freeze began

	throttledBy *inspect.Override // the last override that throttled calls; nil after the ramp-up
	admitRatio  model.Ratio       // the admit ratio under that override
	ended       time.Duration     // when that override ended
}

// maxFreezeDelay is the longest time that a freeze waits for the member's first verdicts.
const maxFreezeDelay = 15 * time.Second

// Enforce returns the advice in force. a is the cluster's advice.
func (x *Enforcer) Enforce(now time.Duration, a model.Advice, overrides model.Overrides) model.Advice {
	freeze := Freezes(overrides)
	if overrides != x.overrides {
		if !freeze || !Freezes(x.overrides) {
			// A freeze that follows another freeze keeps the frozen advice.
			x.frozen = nil
			x.since = now
		}
		if overrides.Admission != x.overrides.Admission {
			x.asOf = now
		}
		if overrides.Retries != x.overrides.Retries {
			x.offAt = now
		}
		x.overrides = overrides
	}
	if freeze && x.frozen == nil {
		if a.Coordinated() || now-x.since >= maxFreezeDelay {
			frozen := a // copy, so that a does not escape to the heap on every call
			x.frozen = &frozen
		} else { // a member that has just joined has no advice to freeze yet
			overrides.Admission = nil
		}
	}
	was := a
	if x.frozen != nil {
		was = *x.frozen
	}
	is := overrides.Apply(a, was, x.asOf)
	if is.RetriesOff != nil {
		is.RetriesOffAt = x.offAt
	}
	if overrides.Admission == nil {
		return x.reopen(now, is)
	}
	x.throttledBy = nil
	if is.AdmitRatio < model.AdmitAll {
		x.throttledBy = overrides.Admission
		x.admitRatio = is.AdmitRatio
		x.ended = now
	}
	return is
}

// Freezes reports whether the override that decides admission is a freeze.
func Freezes(o model.Overrides) bool { return o.Admission != nil && o.Admission.Kind == inspect.Freeze }

// Reopening reports whether an override that throttled first attempts has ended and the admit ratio
// is still ramping up.
func (x *Enforcer) Reopening() bool { return x.throttledBy != nil }

// rampDoublings is the number of doublings that take the admit ratio from 1/32 to 1.
const rampDoublings = 5

// reopen ramps up the admit ratio after an override has held it down. The ratio starts at its value
// under the override, but at least 1/32, and doubles every second until it reaches the cluster's.
// Without this slow start the load of all members would return at the same instant.
func (x *Enforcer) reopen(now time.Duration, a model.Advice) model.Advice {
	if x.throttledBy == nil {
		return a
	}
	if !x.throttledBy.Revoked { // an expired override is marked as revoked too, since it is not in force
		ended := *x.throttledBy
		ended.Revoked = true
		x.throttledBy = &ended
	}
	step := min(max(now-x.ended, 0)/time.Second, rampDoublings)
	admitRatio := model.Ratio(min(uint32(max(x.admitRatio, model.AdmitAll/32))<<step, uint32(model.AdmitAll)))
	if step == rampDoublings || admitRatio >= a.AdmitRatio {
		x.throttledBy = nil
		return a
	}
	a.AdmitRatio = admitRatio
	a.Source = inspect.SourceOperator
	a.Override = x.throttledBy
	a.AsOf = x.ended
	a.Evidence = inspect.Evidence{}
	a.Advisory = false
	return a
}
