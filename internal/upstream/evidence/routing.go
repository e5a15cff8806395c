package evidence

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file has the evidence that matters only if calls could go to another endpoint.

// AddForRouting records the outcome of an attempt that began at the given time, after its breaker has
// counted it. Of f, a success needs only the Kind.
func (r *Record) AddForRouting(began, now time.Duration, o model.Outcome, f probing.Failure) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	if o.Proper() {
		t.strain.served()
	}
	switch {
	case o == model.Success:
		t.probes.Succeeded(began, f.Kind)
	case o.Failed():
		f.TimedOut = o == model.Slow
		t.probes.Failed(now, f)
	}
}

// ForgetOldFailures is probing.Schedule.ForgetOldFailures. Call it before AddForRouting.
func (r *Record) ForgetOldFailures(began, now, preferredServed time.Duration) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	t.probes.ForgetOldFailures(began, preferredServed)
}

// SetCarriesMost records whether the endpoint passes a health check that most others fail.
func (r *Record) SetCarriesMost(now time.Duration, carries bool) {
	if !carries && r.trouble.Load() == nil {
		return // There is nothing to withdraw.
	}
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	if t.strain.carriesMost != carries {
		t.strain.carriesMost = carries
		t.strain.queue = queueDetector{}
	}
}

// SuspectOverload records an attempt that has timed out or was shed.
func (r *Record) SuspectOverload(now time.Duration) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	t.strain.lost(now, r.Latency())
}

// AddCallerTimeout records the timeout of a successful attempt; see CallerTimeouts.
func (r *Record) AddCallerTimeout(now, timeout time.Duration) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	t.strain.callers.Add(timeout)
}

// CallersOutlast reports whether some of those callers would have waited clearly longer than d.
func (r *Record) CallersOutlast(now, d time.Duration) bool {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	return t.strain.callers.Outlast(d)
}

// SuspectQueue checks the latency of a success for a queue that the calls of other endpoints cause.
func (r *Record) SuspectQueue(now, took time.Duration) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	if !t.strain.carriesMost {
		return
	}
	queued := t.strain.queue.add(now, took)
	if queued {
		t.strain.raise(now, strainedScore, took)
	}
}

// AdmitsProbe reports whether a call may go to the endpoint although another one is healthy, and
// whether that call is likely to time out. The other arguments are those of probing.Schedule.Admits and Follow.
func (r *Record) AdmitsProbe(now time.Duration, k probing.Kind, ejectionProbe bool, a *model.Advice, sharedOpen bool, random func() float64) (admitted, unresponsive bool) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	t.probes.Follow(now, a, sharedOpen, random)
	lasted := t.breaks.endIfProven(now)
	if lasted {
		t.probes.Expedite()
	}
	return t.probes.Admits(now, k, a.FleetSize, ejectionProbe), t.probes.Unresponsive()
}

// FailureEndsCall reports whether a call of the given kind would probably be lost if it failed as a probe.
func (r *Record) FailureEndsCall(now time.Duration, k probing.Kind) bool {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	return t.probes.ProbeEndsCall(k)
}

// BypassEvidence returns why AdmitsProbe withholds calls; see probing.Schedule.Evidence.
func (r *Record) BypassEvidence(now time.Duration) (_ inspect.Evidence, age time.Duration) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	return t.probes.Evidence(now)
}

// Sent records that an attempt is being sent, which uses up a probe that is due.
func (r *Record) Sent(now time.Duration) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	t.probes.Sent(now)
	if t.pause.state(now) == PauseOver {
		t.pause.probed = now
	}
}

// ExpediteProbe makes a probe due, because something other than a call suggests a recovery.
func (r *Record) ExpediteProbe(now time.Duration) {
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	t.probes.Expedite()
}

// FailsCheck reports whether the endpoint fails its health check.
func (r *Record) FailsCheck() bool { return r.failsCheck.Load() }

// Bypassed records that a call has gone to another endpoint without asking this one's breaker.
func (r *Record) Bypassed(now time.Duration) { r.bypassedAt.Store(int64(now)) }

// BypassedAt returns when Bypassed was last called, or 0.
func (r *Record) BypassedAt() time.Duration { return time.Duration(r.bypassedAt.Load()) }
