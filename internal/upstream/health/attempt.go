package health

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Attempt is one attempt at an endpoint, and has what its outcome is counted in. A breaker and a group make theirs alike:
//
//	Begin ──> Context ──> the attempt is sent ──> End, or Abandon after a panic
//
// Each healthy call comes through here, and a function call costs a twentieth of what reading the clock does. So what only some
// attempts need stands behind a condition, in a function of its own.
type Attempt struct {
	// What a group has it hold until it ends. Either may be nil.
	Calls *upstream.Calls
	Own   *attempts.Context

	Start time.Duration // by clock.Now

	// End sets these.
	Took    time.Duration // without what the endpoint has waited for others
	Ended   time.Duration
	Outcome model.Outcome

	// A wait queue sets these before Begin.
	Ahead  int32 // waiting calls that have precedence at the concurrency limit
	Queued bool  // the queue has released its call, which has been counted as demand before
	Resent bool  // it counts as a retry, although it is admitted like a first attempt
	Probe  bool  // it tests whether the endpoint has recovered; Begin also sets it for the breaker's probe

	n       uint8            // 0: it is diverted; 1: a first attempt; 2: a retry
	marks   bool             // its context may have something to say; see Context
	over    bool             // it has been counted
	borrows bool             // it has one of the slots for inner calls; see nesting
	spared  bool             // the concurrency limit would have rejected it, but only watches
	permit  *attempts.Permit // nil unless it shares its admission; see nesting
	shared  bool             // it is one of the probes of the shared circuit breaker
	record  *Record
	terms   *attempts.Terms
	advice  *model.Advice // under which it was sent
	pass    Pass          // nil if the state machine has no say
	counts  upstream.Attempt
	wait    Wait
	room    limiter.Permit
}

// patient reports whether attempts wait by their nature, like long polls and streams. They need no room in the window.
func patient(t *attempts.Terms) bool { return t.Stopwatch != nil || t.LongPoll }

// Begin begins the n-th attempt of a call (see breaker.DoAttempt), unless the cluster, the window or the state machine refuses it.
// at must be the zero Attempt but for what a wait queue sets, and t the Terms of ctx.
func (at *Attempt) Begin(ctx context.Context, t *attempts.Terms, r *Record, n int) (refusal error) {
	a := r.Shared.Advice()
	at.record, at.terms, at.advice, at.n = r, t, a, uint8(min(uint(n), 2))
	if (t.Nested() || r.nesting.slots.Load() != 0) && at.beginNested(ctx) {
		return nil
	}
	if n != 1 || !a.Told && a.Phi < model.PhiFull || a.Outage.State != model.NoOutage {
		if refusal = at.admit(); refusal != nil {
			return at.refused(ctx, refusal)
		}
	}
	at.wait.set(ctx, at.terms, time.Duration(at.record.Timeout.Load()))
	at.Start = clock.Now()
	var counted bool
	if at.Ahead == 0 { // the fast path checks no limit, so it would overtake waiting calls
		at.room, counted = at.record.Shared.Counted(at.Start)
	}
	if !counted && !patient(at.terms) {
		if refusal = at.findRoom(); refusal != nil {
			return at.refused(ctx, refusal)
		}
	}
	var probe bool
	if at.pass, probe, refusal = at.record.Enter(at.advice, at.terms, n > 1, at.Start); refusal != nil && !(at.shared && r.probesEarly(t)) {
		return at.refused(ctx, at.barred(refusal))
	}
	procpause.RecordCall(at.Start)
	shared := at.record.Shared
	at.Probe = at.Probe || probe || at.shared && a.Outage.Down()
	if at.marks = at.Probe || !shared.Calm() || a.Phi < model.PhiFull || a.Outage.State != model.NoOutage; at.marks {
		at.beginNesting()
	} else if r.nesting.slots.Load() != 0 {
		r.nesting.slots.Store(0)
	}
	shared.Untimed(!at.wait.Own)
	if n = int(at.n); at.Resent {
		n = 2
	} else if at.Queued {
		n = 0
	}
	if at.spared {
		at.counts = shared.SendSpared(at.advice, at.class(), at.wait.telling(), n, Spread(at.Start))
	} else {
		at.counts = shared.SendClassed(at.advice, at.class(), at.wait.telling(), n, Spread(at.Start))
	}
	if patient(at.terms) {
		at.counts = at.counts.Patient()
		at.record.Shared.Leave(at.room)
		at.room = 0
	}
	return nil
}

// beginNested begins the attempt without asking anybody, if it is made within another one at the same endpoint.
func (at *Attempt) beginNested(ctx context.Context) bool {
	if at.Start = clock.Now(); !at.admitNested(at.Start) {
		return false
	}
	at.wait.set(ctx, at.terms, time.Duration(at.record.Timeout.Load()))
	at.counts = at.record.Shared.SendClassed(at.advice, at.class(), at.wait.telling(), 0, Spread(at.Start))
	if patient(at.terms) {
		at.counts = at.counts.Patient()
	}
	return true
}

// class returns the class by which the attempt is counted. Only first attempts have one.
func (at *Attempt) class() criticality.Class {
	if at.n != 1 {
		return criticality.Critical
	}
	return at.terms.Priority.Class
}

// set finds out how long an attempt may go on. configured is the timeout of its breaker.
func (w *Wait) set(ctx context.Context, t *attempts.Terms, configured time.Duration) {
	if own := t.AttemptTimeout(configured); own > 0 {
		w.Timeout, w.Patience, w.Own = own, own, true
	} else if deadline, ok := ctx.Deadline(); ok {
		*w = waitUntil(deadline, t)
	} else {
		w.Timeout, w.Unsaid = coord.DefaultAttemptTimeout, true
	}
}

// waitUntil returns the Wait of an attempt that only its caller's deadline ends.
func waitUntil(deadline time.Time, t *attempts.Terms) Wait {
	left := time.Until(deadline)
	own, _ := t.EnclosingAttempt()
	client := t.IsClientDeadline(deadline)
	if own > 0 && left > own-min(own/10, 100*time.Millisecond) { // the attempt is just beginning, so this call is all of it
		return Wait{Timeout: own, Own: true, Patience: own}
	}
	left = max(left, 100*time.Millisecond)
	return Wait{Timeout: min(left, 10*time.Second), Cancelled: client, Unsaid: client, Patience: left}
}

// telling returns the timeout by which an outcome counts as slow. What a client has chosen for its own request is none.
func (w *Wait) telling() time.Duration {
	if w.Cancelled {
		return coord.DefaultAttemptTimeout
	}
	return w.Timeout
}

// admit applies the cluster's advice to a first attempt that it restricts, or to any other. It counts those that it refuses.
func (at *Attempt) admit() error {
	r, a, n, class := at.record, at.advice, at.n, at.class()
	random := rand.Uint32()
	gate := upstream.Unaffected
	if a.Outage.State != model.NoOutage {
		gate = r.Shared.Gate(clock.Now(), a, upstream.Asker{Retry: n > 1, Diverted: n == 0, Queued: at.Queued, Resent: at.Resent, Renews: at.terms.ByTransport() || r.stalled.Load(), Spread: random})
	}
	switch at.shared = gate == upstream.AsProbe; {
	case at.shared:
		return nil
	case n == 0 && gate == upstream.Unaffected && a.Mode != coord.RetryNone && (a.Told || a.Phi == model.PhiFull):
		return nil // a diverted attempt is no retry, so it may go even if an operator has turned retries off
	case n != 1 && a.Retries():
		return nil
	case n != 1:
		r.Shared.Held()
		return r.Dimmed(a, class, true)
	}
	if gate == upstream.Unaffected && (a.Told || a.Phi == model.PhiFull || r.Shared.Lets(a, class, at.terms.UserHash(), random)) {
		return nil
	}
	if !at.Queued {
		r.Shared.Refused(class, random>>16)
	}
	return r.Dimmed(a, class, false)
}

// findRoom counts the attempt in the window of this process, or returns the refusal if there is no room for it.
func (at *Attempt) findRoom() error {
	r, n, now := at.record, at.n, at.Start
	as := upstream.Asker{Turn: at.terms.UserHash(), Retry: n > 1, Diverted: n == 0, Queued: at.Queued, Probe: at.shared, Ahead: int(at.Ahead), Only: (r.OnlyOne.Load() || r.Standalone) && !r.abandoned(), Lenient: r.Standalone, Timeout: at.wait.Patience, Chosen: at.wait.Cancelled, Unsaid: at.wait.Unsaid, Spread: Spread(now)}
	if n <= 1 {
		as.Class = at.terms.Priority.Class
	}
	var refusal limiter.Refusal
	switch at.room, refusal = r.Shared.Enter(now, at.advice, as); {
	case refusal == limiter.None:
		return nil
	case r.Service != nil && at.terms.Permits(r.Service, now): // outer attempts at two endpoints would wait for each other's slots
		return nil
	case r.Shared.WatchOnly():
		at.spared = true
		return nil
	case n == 1 && !at.Queued:
		r.Shared.Refused(as.Class, Spread(now))
	case n > 1:
		r.Shared.Held()
	}
	return r.Crowded(now, refusal == limiter.Spike, n > 1)
}

// Reject counts a first attempt that a wait queue holds back with err, as if the breaker had rejected
// it. t are the Terms of ctx.
func (r *Record) Reject(ctx context.Context, t *attempts.Terms, err error) {
	at := Attempt{record: r, terms: t, n: 1, Start: clock.Now()}
	_ = at.refused(ctx, at.barred(err))
}

// barred takes back an attempt that the state machine has refused with err, and returns that.
func (at *Attempt) barred(err error) error {
	shared := at.record.Shared
	shared.Leave(at.room)
	if at.n == 1 && !at.Queued {
		shared.RefusedByBreaker(at.class(), Spread(at.Start))
	}
	return err
}

// refused tells the breaker of a refusal if anybody wants to know, and returns it.
func (at *Attempt) refused(ctx context.Context, err error) error {
	if at.record.Hooked || at.terms.Request() != nil {
		at.tell(ctx, err)
	}
	return err
}

func (at *Attempt) tell(ctx context.Context, refusal error) {
	if at.Queued {
		return
	}
	if at.wait.Timeout == 0 {
		at.wait.set(ctx, at.terms, time.Duration(at.record.Timeout.Load()))
	}
	at.record.Refused(ctx, refusal, at.terms.Request(), at.wait.Timeout)
}

// RetryMode returns which retries the advice allows under which the attempt is sent.
func (at *Attempt) RetryMode() coord.Mode { return at.advice.RetryMode() }

// Context returns the context for the attempt, given that of its caller. It may say that the attempt is a probe, or had better use a new
// connection.
func (at *Attempt) Context(ctx context.Context) context.Context {
	if at.marks {
		return at.marked(ctx)
	}
	return ctx
}

// renewsEvery is how often an attempt is told to use a new connection.
const renewsEvery = time.Second

func (at *Attempt) marked(ctx context.Context) context.Context {
	if r := at.record; at.Probe || r.Shared.Window(at.Start).Unresponsive {
		last := r.renewedAt.Load()
		if (last == 0 || at.Start-time.Duration(last) >= renewsEvery) && r.renewedAt.CompareAndSwap(last, int64(at.Start)) {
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

// release gives back what the attempt holds while it is under way.
func (at *Attempt) release() {
	at.Own.End()
	at.Calls.End()
	at.Own, at.Calls = nil, nil
}

// End counts how the attempt has ended. ctx is the context of its caller.
func (at *Attempt) End(ctx context.Context, err error) {
	took := at.terms.Stopwatch.Took(at.Start, clock.Now())
	at.Took, at.Ended = took, at.Start+took
	r := at.record
	if at.marks || at.borrows {
		at.endNesting(err)
	}
	if err != nil || took >= attempts.MinDownstreamWait || r.Classifies || r.Unreached() || at.terms.Request() != nil {
		at.judge(ctx, err)
		took = at.Took
	}
	if at.Own != nil || at.Calls != nil {
		if err == nil {
			at.Took = max(took-at.Own.DownstreamTime(), 0) // for services that the endpoint calls
		}
		at.release()
	}
	if at.Outcome != model.Success {
		at.count(err)
		return
	}
	at.over = true // what count does, for a success; to call that would add 4 % to a healthy call
	at.record.Streak.Add(model.Success)
	at.counts.End(model.Success, at.Took)
	if shared := at.record.Shared; !shared.EndedWell(at.room, at.Took) {
		shared.Over(at.Ended, at.room, model.Success, at.Took, at.wait.Known())
	}
	if at.pass != nil {
		at.pass.Succeeded(Spread(at.Start))
	}
	at.record.GivenUp.Succeeded(at.Ended)
	if !at.record.Latency.Warm() || Spread(at.Start)&15 == 0 {
		at.learn(ctx, took)
	}
}

// judge finds the outcome of an attempt that is not simply a quick success, and tells the request for which it was made.
func (at *Attempt) judge(ctx context.Context, err error) {
	r, request, now, stood := at.record, at.terms.Request(), at.Ended, false
	at.Own.End() // before Classify, which may take long
	if at.Took >= attempts.MinDownstreamWait {
		lost := procpause.PausedWithin(at.Took)
		if at.Took -= lost; at.Took >= attempts.MinDownstreamWait {
			request.Waited(at.Start, now)
		}
		stood = lost > at.Took
	}
	if err == nil && !r.Classifies && !r.Unreached() {
		request.Succeeded(r.Owner)
		return
	}
	took := at.Took
	e := Ending{Err: err, Took: took, Stood: stood, Wait: at.wait, SlowFrom: at.advice.SlowFrom, Request: request}
	if err != nil {
		e.seeCaller(ctx, at.terms)
	}
	o := r.Judge(e)
	if at.Outcome = o; at.Own == nil && o != model.Success && o != model.Neutral && at.wait.Unsaid && !at.wait.Cancelled {
		r.missed(now, took, e.Ended, o == model.Slow)
	}
	if most := at.wait.Patience; o == model.Failure && (most == 0 || took < most-most/4) && attempts.IsGatewayTimeout(err) { // not for a deadline that was passed on
		r.Shared.CutOff(now, took)
	}
}

// Abandon counts a failure unless End has counted the attempt: its function has panicked or ended its goroutine, or Classify has.
func (at *Attempt) Abandon() {
	if !at.over {
		at.abandon()
	}
}

func (at *Attempt) abandon() {
	at.release()
	at.endNesting(nil)
	now := clock.Now()
	at.record.Reached(true)
	at.Outcome, at.Took, at.Ended = model.Failure, now-at.Start, now
	at.count(nil)
}

// count tells any other outcome than success to the cluster, the window and the state machine.
func (at *Attempt) count(err error) {
	r, o, took := at.record, at.Outcome, at.Took
	at.over = true
	r.Streak.Add(o)
	if o != model.Neutral {
		pause, _ := attempts.Pushback(err)
		r.costlyFailure.Store(o == model.Slow || pause < 0)
		if attempts.MarkOf(err).Stalled {
			r.stalled.Store(true)
		}
	}
	at.counts.End(o, took)
	if !r.Shared.EndedWell(at.room, took) {
		r.Shared.Over(at.Ended, at.room, o, took, at.wait.Known())
	}
	if at.pass != nil {
		at.pass.End(o, err, at.Ended)
	}
}

// learn takes in how long a successful attempt took.
func (at *Attempt) learn(ctx context.Context, took time.Duration) {
	r, t := at.record, at.terms
	if t.LongPoll { // it took as long as it had to wait for news
		return
	}
	r.Latency.Add(took)
	r.GivenUp.Answered(took)
	if own := time.Duration(r.Timeout.Load()); own > 0 && own == t.AttemptTimeout(own) { // not of calls that have a timeout of their own
		wait := time.Duration(0)
		if limit, call := t.EnclosingAttempt(); limit == own { // the caller waits for longer than that
			ctx = call
		}
		if until, ok := ctx.Deadline(); ok {
			wait = time.Until(until) + took
		}
		r.Shared.Timing().Add(own, took, wait)
	}
}

// Spread turns a time into a number that differs from call to call. This is cheaper than
// drawing one.
func Spread(now time.Duration) uint32 { return uint32(now>>3) ^ uint32(now>>9) }
