package health

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// Attempt is one attempt at an endpoint, with the permits and counters that receive its outcome.
// Breakers and groups use it in the same way:
//
//	Begin ──> Context ──> the attempt is sent ──> End, or Abandon after a panic
//
// Every healthy call runs this code, and a function call costs about 5% of a clock reading. So work
// that only some attempts need is in separate functions, behind inline conditions.
type Attempt struct {
	// A group sets these, and the attempt releases them when it ends. Either may be nil.
	Calls *upstream.Calls
	Own   *attempts.Context

	Start time.Duration // by clock.Now

	// End sets these.
	Took  time.Duration // excludes time that the endpoint spent on downstream calls
	Ended time.Duration
	Verdict

	// A wait queue sets these before Begin.
	Ahead  int32 // waiting calls that have precedence at the concurrency limit
	Queued bool  // the queue has released its call, which has been counted as demand before
	Resent bool  // it counts as a retry, although it is admitted like a first attempt
	Urgent bool  // its wait is about to end
	Probe  bool  // it tests whether the endpoint has recovered; Begin also sets it for the breaker's probe

	n           uint8            // 0: it is diverted; 1: a first attempt; 2: a retry
	restricted  bool             // it was admitted under a restriction; see Context
	counted     bool             // its outcome has been counted
	borrows     bool             // it has one of the slots for inner calls; see nesting
	wouldReject bool             // a watch-only concurrency limit would have rejected it
	permit      *attempts.Permit // nil unless it shares its admission; see nesting
	shared      bool             // it is one of the probes of the shared circuit breaker
	record      *Record
	terms       *attempts.Terms
	advice      *model.Advice // under which it was sent
	pass        Pass          // nil if the state machine is bypassed
	counts      upstream.Attempt
	limit       evidence.TimeLimit
	slot        limiter.Permit
}

// Attempt numbers that do not denote a retry.
const (
	Diverted = 0 // the attempt spills over from another endpoint
	First    = 1 // only first attempts count as demand and can be throttled
)

// Begin starts an attempt, unless the cluster's advice, the concurrency limit or the local breaker
// refuses it. n is Diverted, First, or higher for a retry. at must be zero except for the fields
// that a wait queue sets, and t must be the Terms of ctx.
func (at *Attempt) Begin(ctx context.Context, t *attempts.Terms, r *Record, n int) (refusal error) {
	a := r.Shared.Advice()
	at.record, at.terms, at.advice, at.n = r, t, a, uint8(min(uint(n), 2))
	if (t.Nested() || r.nesting.slots.Load() != 0) && at.beginNested(ctx) {
		return nil
	}
	if n != First || at.Queued || !a.Advisory && a.AdmitRatio < model.AdmitAll || a.Outage.State != model.NoOutage {
		if refusal = at.admit(); refusal != nil {
			return at.refused(ctx, refusal)
		}
	}
	at.setLimit(ctx)
	at.Start = clock.Now()
	var counted bool
	if at.Ahead == 0 { // the fast path checks no limit, so it would overtake waiting calls
		at.slot, counted = at.record.Shared.AcquireFast(at.Start)
	}
	longLived := t.LongLived()
	if !counted && !longLived {
		if refusal = at.acquireSlot(); refusal != nil {
			return at.refused(ctx, refusal)
		}
	}
	var probe bool
	if at.pass, probe, refusal = at.record.Enter(at.advice, at.terms, n > First, at.Start); refusal != nil && (!at.shared || r.MinOpen() > 0) {
		return at.refused(ctx, at.rejectedByBreaker(refusal))
	}
	procpause.RecordCall(at.Start)
	shared := at.record.Shared
	at.Probe = at.Probe || probe || at.shared && a.Outage.Down()
	if at.restricted = at.Probe || !shared.LimiterHealthy() || a.AdmitRatio < model.AdmitAll || a.Outage.State != model.NoOutage; at.restricted {
		at.beginNesting()
	} else if r.nesting.slots.Load() != 0 {
		r.nesting.slots.Store(0)
	}
	shared.SetUntimed(!at.limit.Configured)
	if n = int(at.n); at.Resent {
		n = 2
	} else if at.Queued {
		n = 0
	}
	if at.wouldReject {
		at.counts = shared.SendWouldReject(at.advice, at.class(), at.reportedTimeout(), n, Spread(at.Start))
	} else {
		at.counts = shared.SendClassed(at.advice, at.class(), at.reportedTimeout(), n, Spread(at.Start))
	}
	if longLived {
		at.counts = at.counts.LongLived()
		at.record.Shared.Cancel(at.slot)
		at.slot = 0
	}
	return nil
}

// beginNested starts the attempt without admission checks if it is made within another attempt at
// the same endpoint, and reports whether it did.
func (at *Attempt) beginNested(ctx context.Context) bool {
	if at.Start = clock.Now(); !at.admitNested(at.Start) {
		return false
	}
	at.setLimit(ctx)
	at.counts = at.record.Shared.SendClassed(at.advice, at.class(), at.reportedTimeout(), 0, Spread(at.Start))
	if at.terms.LongLived() {
		at.counts = at.counts.LongLived()
	}
	return true
}

// class returns the class by which the attempt is counted. Only first attempts have one.
func (at *Attempt) class() criticality.Class {
	if at.n != First {
		return criticality.Critical
	}
	return at.terms.Priority.Class
}

// setLimit computes the time limit of the attempt.
func (at *Attempt) setLimit(ctx context.Context) {
	w, t := &at.limit, at.terms
	if own := t.AttemptTimeout(time.Duration(at.record.Timeout.Load())); own > 0 {
		w.Timeout, w.CallerTimeout, w.Configured = own, own, true
	} else if deadline, ok := ctx.Deadline(); ok {
		*w = limitFromDeadline(deadline, t)
	} else {
		w.Timeout, w.Unset = coord.DefaultAttemptTimeout, true
	}
}

// limitFromDeadline returns the TimeLimit of an attempt that only its caller's deadline ends.
func limitFromDeadline(deadline time.Time, t *attempts.Terms) evidence.TimeLimit {
	left := time.Until(deadline)
	own, _ := t.EnclosingAttempt()
	client := t.IsClientDeadline(deadline)
	// If the enclosing attempt has only just begun, this call is all of it and inherits its
	// timeout.
	if own > 0 && left > own-min(own/10, 100*time.Millisecond) {
		return evidence.TimeLimit{Timeout: own, Configured: true, CallerTimeout: own}
	}
	left = max(left, 100*time.Millisecond)
	return evidence.TimeLimit{Timeout: min(left, 10*time.Second), Cancelled: client, Unset: client, CallerTimeout: left}
}

// reportedTimeout returns the timeout against which an outcome counts as slow. A deadline that a client
// chose for its own request is not trusted for that.
func (at *Attempt) reportedTimeout() time.Duration {
	if at.limit.Cancelled {
		return coord.DefaultAttemptTimeout
	}
	return at.limit.Timeout
}

// admit applies the cluster's advice to a retry, a spillover attempt or a restricted first attempt.
func (at *Attempt) admit() error {
	r, a, n := at.record, at.advice, at.n
	if at.Resent && a.RetriesOff != nil { // the override has come while the call waited
		n = 2
	}
	var ok bool
	at.shared, ok = ApplyAdvice(clock.Now(), r.Shared, a, upstream.Request{
		Class: at.class(), UserHash: at.terms.UserHash(), Retry: n > First, Diverted: n == Diverted, Queued: at.Queued, Resent: at.Resent, Urgent: at.Urgent,
		Renews: at.terms.ByTransport() || r.stalled.Load(), Spread: random.Uint32(),
	})
	if ok {
		return nil
	}
	return r.ThrottleError(a, at.class(), n != First)
}

// ApplyAdvice reports whether the advice a admits an attempt at e, and whether it does so as a probe
// of the shared breaker. It counts the attempts that it refuses. r.Spread must be random.
func ApplyAdvice(now time.Duration, e *upstream.Endpoint, a *model.Advice, r upstream.Request) (probe, ok bool) {
	gate, admitsAll := e.Gate(now, a, r), a.Advisory || a.AdmitRatio == model.AdmitAll
	switch {
	case gate == upstream.AsProbe:
		return true, true
	case r.Diverted && gate == upstream.Unaffected && a.Mode != coord.RetryNone && admitsAll:
		return false, true // spillover is not a retry, so it is allowed even if retries are off
	case r.Diverted, r.Retry:
		if a.AllowsRetries() {
			return false, true
		}
		e.RetryRefused()
	case gate == upstream.Unaffected && r.Queued && a.PacesBacklog():
		return false, e.AdmitWaiting(now, a, r.Spread, r.Urgent)
	case gate == upstream.Unaffected && (admitsAll || e.AdmitClass(a, r.Class, r.UserHash, r.Spread)):
		return false, true
	case !r.Queued:
		e.Refused(r.Class, r.Spread>>16)
	}
	return false, false
}

// acquireSlot takes a slot of the concurrency limit, or returns the refusal if none is free.
func (at *Attempt) acquireSlot() error {
	r, n, now := at.record, at.n, at.Start
	as := upstream.Request{UserHash: at.terms.UserHash(), Retry: n > First, Diverted: n == Diverted, Queued: at.Queued, Probe: at.shared, Ahead: int(at.Ahead), OnlyEndpoint: (r.Indispensable() || r.Standalone) && !r.Evidence.Abandoned(), Lenient: r.Standalone, Timeout: at.limit.CallerTimeout, TimeoutFromClient: at.limit.Cancelled, TimeoutUnset: at.limit.Unset, Spread: Spread(now)}
	if n <= First {
		as.Class = at.terms.Priority.Class
	}
	var refusal limiter.Refusal
	switch at.slot, refusal = r.Shared.Acquire(now, at.advice, as); {
	case refusal == limiter.None:
		return nil
	case r.Service != nil && at.terms.Permits(r.Service, now): // outer attempts at two endpoints would wait for each other's slots
		return nil
	case r.Shared.WatchOnly():
		at.wouldReject = true
		return nil
	case n == First && !at.Queued:
		r.Shared.Refused(as.Class, Spread(now))
	case n > First:
		r.Shared.RetryRefused()
	}
	return r.LimitError(now, refusal == limiter.Spike, n > First)
}

// Reject counts a first attempt that a wait queue refuses with err, as if the breaker had rejected
// it. t must be the Terms of ctx.
func (r *Record) Reject(ctx context.Context, t *attempts.Terms, err error) {
	at := Attempt{record: r, terms: t, n: 1, Start: clock.Now()}
	a := r.Shared.Advice()
	r.Shared.YieldAdmission(a, a.AdmitRatioOf(at.class()))
	_ = at.refused(ctx, at.rejectedByBreaker(err))
}

// Bypass takes the place of Begin for an attempt that its group rejects with err, because another
// endpoint is healthier. It counts like a rejection by the breaker, and returns err.
func (at *Attempt) Bypass(ctx context.Context, t *attempts.Terms, r *Record, n int, err error) error {
	at.record, at.terms, at.n, at.Start = r, t, uint8(min(uint(n), 2)), clock.Now()
	r.Evidence.Bypassed(at.Start)
	if n == First && !at.Queued {
		r.Shared.Bypassed(at.class(), Spread(at.Start))
	}
	return at.refused(ctx, err)
}

// rejectedByBreaker returns the slot of an attempt that the state machine has refused with err,
// counts the refusal, and returns err.
func (at *Attempt) rejectedByBreaker(err error) error {
	shared := at.record.Shared
	shared.Cancel(at.slot)
	if at.n == First && !at.Queued {
		shared.RefusedByBreaker(at.class(), Spread(at.Start))
	}
	return err
}

// refused reports a refusal if there is a hook or an inbound request to receive it, and returns
// err.
func (at *Attempt) refused(ctx context.Context, err error) error {
	if at.record.Hooked || at.terms.Request() != nil {
		at.reportRefusal(ctx, err)
	}
	return err
}

func (at *Attempt) reportRefusal(ctx context.Context, refusal error) {
	if at.Queued {
		return
	}
	if at.limit.Timeout == 0 {
		at.setLimit(ctx)
	}
	at.record.Refused(ctx, refusal, at.terms.Request(), at.limit.Timeout)
}

// RetryMode returns the retry mode of the advice under which the attempt was sent.
func (at *Attempt) RetryMode() coord.Mode { return at.advice.RetryMode() }

// Context derives the attempt's context from that of its caller. The result may mark the attempt as
// a probe, ask for a new connection, or carry a permit for nested calls.
func (at *Attempt) Context(ctx context.Context) context.Context {
	if at.restricted {
		return at.marked(ctx)
	}
	return ctx
}

// renewInterval is the minimum time between two attempts that are asked to use a new connection.
const renewInterval = time.Second

func (at *Attempt) marked(ctx context.Context) context.Context {
	if r := at.record; at.Probe || r.Shared.LimiterState(at.Start).Unresponsive {
		last := r.renewedAt.Load()
		if (last == 0 || at.Start-time.Duration(last) >= renewInterval) && r.renewedAt.CompareAndSwap(last, int64(at.Start)) {
			ctx = attempts.WithRenew(ctx)
		}
	}
	if at.Probe {
		ctx = attempts.WithProbe(ctx)
	}
	if at.permit != nil {
		ctx = attempts.WithPermit(ctx, at.permit)
	}
	return ctx
}

// release frees what the attempt holds while it is in flight.
func (at *Attempt) release() {
	at.Own.End()
	at.Calls.End()
	at.Own, at.Calls = nil, nil
}

// End counts how the attempt has ended. ctx is the context of its caller.
func (at *Attempt) End(ctx context.Context, result *attempts.Result) {
	err := result.Err
	took := at.terms.Stopwatch.Took(at.Start, clock.Now())
	at.Took, at.Ended = took, at.Start+took
	r := at.record
	if at.restricted || at.borrows {
		at.endNesting(err)
	}
	if err != nil || took >= attempts.MinDownstreamWait || r.Classifies || r.Evidence.Unreached() || at.terms.Request() != nil {
		at.judge(ctx, result)
		took = at.Took
	}
	if at.Own != nil || at.Calls != nil {
		if err == nil {
			// Time that the endpoint spent waiting for its dependencies is not its own latency.
			at.Took = max(took-at.Own.DownstreamTime(), 0)
		}
		at.release()
	}
	if r.Evidence.Troubled() && (err == nil || at.Outcome.Failed()) {
		at.Outcome = r.Evidence.Settle(at.Ended, at.Outcome)
	}
	if at.Outcome != model.Success {
		at.count(result)
		return
	}
	// This is count, inlined for a success. Calling it would add 4% to a healthy call.
	at.counted = true
	r.Evidence.Add(at.Ended, model.Success, 0)
	at.counts.End(model.Success, at.Took)
	if shared := at.record.Shared; !shared.ReleaseFast(at.slot, at.Took) {
		shared.Release(at.Ended, at.slot, model.Success, at.Took, at.limit.Known())
	}
	if at.pass != nil {
		at.pass.Succeeded(Spread(at.Start))
	}
	if !r.Evidence.LatencyKnown() || Spread(at.Start)&15 == 0 {
		at.recordLatency(ctx, took)
	}
}

// judge classifies an attempt that is not a plain, fast success, and reports the result to the
// inbound request.
func (at *Attempt) judge(ctx context.Context, result *attempts.Result) {
	err := result.Err
	r, request, now, paused := at.record, at.terms.Request(), at.Ended, false
	at.Own.End() // before Classify, which may take long
	if at.Took >= attempts.MinDownstreamWait {
		lost := procpause.PausedWithin(at.Took)
		if at.Took -= lost; at.Took >= attempts.MinDownstreamWait {
			request.Waited(at.Start, now)
		}
		paused = lost > at.Took
	}
	if err == nil && !r.Classifies && !r.Evidence.Unreached() {
		if request != nil {
			request.Succeeded(r.Owner())
		}
		return
	}
	took := at.Took
	e := Ending{Result: *result, Took: took, Paused: paused, Limit: at.limit, SlowFrom: at.advice.SlowFrom, Request: request}
	if err != nil {
		e.inspectCaller(ctx, at.terms)
	}
	at.Verdict = r.Judge(e)
	o := at.Outcome
	untimed := at.Own == nil && at.limit.Unset && !at.limit.Cancelled
	if untimed && o.Failed() {
		r.Evidence.AddUntimedFailure(now, took, e.Ended, o == model.Slow)
	}
	// A gateway timeout close to the caller's deadline comes from that deadline, not from a proxy's
	// own.
	if most := at.limit.CallerTimeout; o == model.Failure && (most == 0 || took < most-most/4) && result.AtProxy {
		r.Shared.RecordProxyTimeout(now, took)
	}
}

// Abandon counts a failure unless End has counted the attempt. It is deferred, to cover a panic or
// runtime.Goexit in the attempt's function or in Classify.
func (at *Attempt) Abandon() {
	if !at.counted {
		at.abandon()
	}
}

func (at *Attempt) abandon() {
	at.release()
	at.endNesting(nil)
	now := clock.Now()
	at.record.Evidence.Reached(now, true)
	at.Outcome, at.Took, at.Ended = model.Failure, now-at.Start, now
	at.count(new(attempts.Result))
}

// count reports any outcome other than success to the shared counters, the limiter and the state
// machine.
func (at *Attempt) count(result *attempts.Result) {
	r, o, took := at.record, at.Outcome, at.Took
	at.counted = true
	r.Evidence.Add(at.Ended, o, result.Pause)
	if o.Failed() && result.Mark.Stalled {
		r.stalled.Store(true)
	}
	at.counts.End(o, took)
	if !r.Shared.ReleaseFast(at.slot, took) {
		r.Shared.Release(at.Ended, at.slot, o, took, at.limit.Known())
	}
	if at.pass != nil {
		at.pass.End(o, *result, at.Ended)
	}
}

// recordLatency records the latency of a successful attempt.
func (at *Attempt) recordLatency(ctx context.Context, took time.Duration) {
	r, t := at.record, at.terms
	if t.LongPoll { // its duration is waiting time, not latency
		return
	}
	r.Evidence.AddLatency(took)
	// Calls that override the timeout say nothing about the configured one.
	if own := time.Duration(r.Timeout.Load()); own > 0 && own == t.AttemptTimeout(own) {
		wait := time.Duration(0)
		// The caller's deadline is that of the whole call, not that of the enclosing attempt.
		if limit, call := t.EnclosingAttempt(); limit == own {
			ctx = call
		}
		if until, ok := ctx.Deadline(); ok {
			wait = time.Until(until) + took
		}
		r.Shared.Timing().Add(own, took, wait)
	}
}

// Spread derives a number that varies between calls from a clock reading. This is cheaper than
// drawing a random number.
func Spread(now time.Duration) uint32 { return uint32(now>>3) ^ uint32(now>>9) }
