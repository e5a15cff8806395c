package host

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/awake"
	"github.com/murmuration-go/murmuration/internal/board"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/incoming"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/rank"
	"github.com/murmuration-go/murmuration/internal/window"
)

// Attempt is one attempt at an endpoint, and has what its outcome is counted in. A breaker and a group make theirs alike:
//
//	Begin ──> Context ──> the attempt is sent ──> End, or Abandon after a panic
//
// Each healthy call comes through here, and a function call costs a twentieth of what reading the clock does. So what only some
// attempts need stands behind a condition.
type Attempt struct {
	// What a group has it hold until it ends. Either may be nil.
	Calls *board.Calls
	Own   *attempts.Context

	Queued bool // its call was refused before, and has been counted then

	Start time.Duration // by clock.Now

	// End sets these.
	Took    time.Duration // without what the endpoint has waited for others
	Ended   time.Duration
	Outcome facts.Outcome

	probe  bool
	marks  bool // its context may have something to say; see Context
	over   bool // it has been counted
	record *Record
	terms  *attempts.Terms
	advice *facts.Advice // under which it was sent
	pass   Pass          // nil if the state machine has no say
	counts board.Attempt
	wait   Wait
	room   window.Sent
}

// patient reports whether attempts wait by their nature, like long polls and streams. They need no room in the window.
func patient(t *attempts.Terms) bool { return t.Stopwatch != nil || t.LongPoll }

// Begin begins the n-th attempt of a call (see breaker.DoAttempt), unless the cluster, the window or the state machine refuses it.
// at must be the zero Attempt but for Queued, and t the Terms of ctx.
func (at *Attempt) Begin(ctx context.Context, t *attempts.Terms, r *Record, n int) (refusal error) {
	shared, class := r.Shared, rank.Critical
	a := shared.Advice()
	if at.record, at.terms, at.advice = r, t, a; n == 1 {
		class = t.Priority.Class
	}
	if n != 1 || !a.Told && a.Phi < facts.PhiFull {
		if refusal = at.admit(n, class); refusal != nil && t.Request() == nil { // then nobody asks how long it might have taken
			return at.refused(ctx, refusal)
		}
	}
	if own := t.Limit(r.Timeout); own > 0 {
		at.wait.Timeout, at.wait.Patience, at.wait.Own = own, own, true
	} else if deadline, ok := ctx.Deadline(); ok {
		at.wait = waitUntil(deadline, t)
	} else {
		at.wait.Timeout, at.wait.Unsaid = joint.DefaultAttemptTimeout, true
	}
	if refusal != nil {
		return at.refused(ctx, refusal)
	}
	now := clock.Now()
	room, ok := shared.Counted(now)
	if at.Start, at.room = now, room; !ok && !patient(t) {
		if refusal = at.findRoom(n); refusal != nil {
			return at.refused(ctx, refusal)
		}
	}
	if at.pass, at.probe, refusal = r.Enter(a, t, now); refusal != nil {
		shared.Leave(at.room)
		if n == 1 && !at.Queued {
			shared.RefusedByBreaker(class, Spread(now))
		}
		return at.refused(ctx, refusal)
	}
	at.marks = at.probe || !shared.Calm()
	awake.Calling(now)
	shared.Untimed(!at.wait.Own)
	if at.Queued {
		n = 0
	}
	at.counts = shared.SendClassed(a, class, at.wait.telling(), n, Spread(now))
	if patient(t) {
		at.counts = at.counts.Patient()
		shared.Leave(at.room)
		at.room = 0
	}
	return nil
}

// waitUntil returns the Wait of an attempt that only its caller's deadline ends.
func waitUntil(deadline time.Time, t *attempts.Terms) Wait {
	left := time.Until(deadline)
	own, _ := t.Loop()
	client := t.ByClient(deadline)
	if own > 0 && left > own-min(own/10, 100*time.Millisecond) { // the attempt is just beginning, so this call is all of it
		return Wait{Timeout: own, Own: true, Patience: own}
	}
	left = max(left, 100*time.Millisecond)
	return Wait{Timeout: min(left, 10*time.Second), Cancelled: client, Unsaid: client, Patience: left}
}

// telling returns the timeout by which an outcome counts as slow. What a client has chosen for its own request is none.
func (w *Wait) telling() time.Duration {
	if w.Cancelled {
		return joint.DefaultAttemptTimeout
	}
	return w.Timeout
}

// admit applies the cluster's advice to a first attempt that it restricts, or to any other. It counts those that it refuses.
func (at *Attempt) admit(n int, class rank.Class) error {
	r, a := at.record, at.advice
	switch {
	case n == 0 && a.Mode != joint.RetryNone && (a.Told || a.Phi == facts.PhiFull):
		return nil // a diverted attempt is no retry, so it may go even if an operator has turned retries off
	case n != 1 && a.Retries():
		return nil
	case n != 1:
		r.Shared.Held()
		return r.Dimmed(a, class, true)
	}
	random := rand.Uint32()
	if r.Shared.Lets(a, class, at.terms.Turn(), random) {
		return nil
	}
	if !at.Queued {
		r.Shared.Refused(class, random>>16)
	}
	return r.Dimmed(a, class, false)
}

// findRoom counts the attempt in the window of this process, or returns the refusal if there is no room for it.
func (at *Attempt) findRoom(n int) error {
	r, now := at.record, at.Start
	as := board.Asker{Turn: at.terms.Turn(), Retry: n > 1, Diverted: n == 0, Queued: at.Queued, Only: r.OnlyOne.Load(), Timeout: at.wait.Patience, Chosen: at.wait.Cancelled, Unsaid: at.wait.Unsaid, Spread: Spread(now)}
	if n <= 1 {
		as.Class = at.terms.Priority.Class
	}
	var refusal window.Refusal
	switch at.room, refusal = r.Shared.Enter(now, at.advice, as); {
	case refusal == window.None:
		return nil
	case n == 1 && !at.Queued:
		r.Shared.Refused(as.Class, Spread(now))
	case n > 1:
		r.Shared.Held()
	}
	return r.Crowded(now, refusal == window.Surge, n > 1)
}

// refused tells the breaker of a refusal, and returns it.
func (at *Attempt) refused(ctx context.Context, err error) error {
	if !at.Queued {
		at.record.Refused(ctx, err, at.terms.Request(), at.wait.Timeout)
	}
	return err
}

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
	if r := at.record; at.probe || r.Shared.Window(at.Start).Silent {
		last := r.renewedAt.Load()
		if (last == 0 || at.Start-time.Duration(last) >= renewsEvery) && r.renewedAt.CompareAndSwap(last, int64(at.Start)) {
			ctx = attempts.WithRenew(ctx)
		}
	}
	if at.probe {
		ctx = attempts.WithProbe(ctx)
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
	r, t := at.record, at.terms
	var below time.Duration // for how long the endpoint has waited for services that it calls
	untimed := at.Own == nil
	if at.Own != nil || at.Calls != nil {
		if err == nil {
			below = at.Own.Waited()
		}
		at.release()
	}
	took := t.Stopwatch.Took(at.Start, clock.Now())
	now, stood := at.Start+took, false
	if took >= incoming.Long {
		lost := awake.Lost(took)
		if took -= lost; took >= incoming.Long {
			t.Request().Waited(at.Start, now)
		}
		stood = lost > took
	}
	o := facts.Success
	if err != nil || r.Classifies || r.Unreached() {
		e := Ending{Err: err, Took: took, Stood: stood, Wait: at.wait, SlowFrom: at.advice.SlowFrom, Request: t.Request()}
		if err != nil {
			e.seeCaller(ctx, t)
		}
		if o = r.Judge(e); untimed && o != facts.Success && o != facts.Neutral && at.wait.Unsaid && !at.wait.Cancelled {
			r.missed(now, took, e.Ended, o == facts.Slow)
		}
		if most := at.wait.Patience; o == facts.Failure && (most == 0 || took < most-most/4) && attempts.CutOff(err) { // not for a deadline that was passed on
			r.Shared.CutOff(now, took)
		}
	} else if request := t.Request(); request != nil {
		request.Succeeded(r.Owner)
	}
	at.Outcome, at.Took, at.Ended = o, took, now
	if below > 0 {
		at.Took = max(took-below, 0)
	}
	at.count(err)
	if o == facts.Success {
		r.GivenUp.Succeeded(now)
		if !r.Latency.Warm() || Spread(at.Start)&15 == 0 {
			at.learn(ctx, took)
		}
	}
}

// Abandon counts a failure unless End has counted the attempt: its function has panicked or ended its goroutine, or Classify has.
func (at *Attempt) Abandon() {
	if at.over {
		return
	}
	at.release()
	now := clock.Now()
	at.record.Reached(true)
	at.Outcome, at.Took, at.Ended = facts.Failure, now-at.Start, now
	at.count(nil)
}

// count tells the outcome to the cluster, the window and the state machine.
func (at *Attempt) count(err error) {
	r, o, took := at.record, at.Outcome, at.Took
	at.over = true
	r.Streak.Add(o)
	at.counts.End(o, took)
	if !r.Shared.EndedWell(at.room, took) {
		r.Shared.Over(at.Ended, at.room, o, took, at.wait.Known())
	}
	if at.pass != nil {
		at.pass.End(o, err, at.Start, at.Ended)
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
	if own := r.Timeout; own > 0 && own == t.Limit(own) { // not of calls that have a timeout of their own
		wait := time.Duration(0)
		if limit, call := t.Loop(); limit == own { // the caller waits for longer than that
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
