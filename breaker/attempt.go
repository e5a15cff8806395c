package breaker

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/awake"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/coord"
	"github.com/murmuration-go/murmuration/internal/host"
	"github.com/murmuration-go/murmuration/internal/hub"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/rank"
	"github.com/murmuration-go/murmuration/internal/served"
	"github.com/murmuration-go/murmuration/internal/window"
)

// attempt is one attempt, from begin to end, and has what its outcome is counted in.
//
// Each healthy call comes through here, and a function call costs a tenth of what reading the clock does. So what only some attempts
// need stands behind a condition.
type attempt struct {
	terms  *attempts.Terms
	advice *coord.Advice // under which it was sent
	pass   *pass         // of the local machine; nil if that has no say
	room   window.Sent
	counts hub.Attempt
	start  time.Duration
	wait   host.Wait
	over   bool // it has been counted
}

// patient reports whether the attempt waits by its nature, like long polls and streams. It needs no room in the window.
func (at *attempt) patient() bool { return at.terms.Stopwatch != nil || at.terms.LongPoll }

// DoAttempt is like Do, for callers that number the attempts of a call themselves. n = 1 is
// the first attempt; only first attempts count as demand and can be dimmed. A higher n is a
// retry, which is refused while retries are off. n = 0 is an attempt diverted from another
// endpoint, which is neither (see Takes).
func (b *Breaker) DoAttempt(ctx context.Context, n int, fn func(context.Context) error) error {
	var at attempt
	if err := b.begin(ctx, &at, n); err != nil {
		return b.refused(ctx, &at, err)
	}
	defer func() {
		if !at.over { // fn has panicked or ended its goroutine, or Classify has
			now := clock.Now()
			b.record.Reached(true)
			b.count(&at, coord.Failure, nil, now-at.start, now)
		}
	}()
	own := ctx // of the attempt, with which it ends; ctx ends with the caller
	if at.pass.isProbe() || !b.shared.Calm() {
		own = b.marked(ctx, &at)
	}
	return b.end(ctx, &at, fn(own))
}

// begin begins the n-th attempt of a call (see DoAttempt), unless the cluster, the window or the local machine refuses it.
func (b *Breaker) begin(ctx context.Context, at *attempt, n int) (refusal error) {
	a, t, class := b.shared.Advice(), attempts.Of(ctx), rank.Critical
	if at.advice, at.terms = a, t; n == 1 {
		class = t.Priority.Class
	}
	if n != 1 || !a.Told && a.Phi < coord.PhiFull {
		if err := b.admit(at, n, class); err != nil {
			return err
		}
	}
	now := clock.Now()
	room, ok := b.shared.Counted(now)
	at.start, at.wait, at.room = now, b.timeout(ctx, t), room
	if !ok && !at.patient() {
		if refusal = b.room(at, n); refusal != nil {
			return refusal
		}
	}
	if n == 1 {
		b.shared.Wanted(spread(now))
		if class != rank.Critical {
			b.shared.Classed(class, spread(now))
		}
	}
	if at.pass, refusal = b.enter(a, now); refusal != nil {
		b.shared.Leave(at.room)
		if n == 1 {
			b.shared.RefusedByBreaker()
		}
		return refusal
	}
	awake.Calling(now)
	b.shared.Untimed(!at.wait.Own)
	at.counts = b.shared.SendClassed(a, class, telling(at.wait), n > 1, spread(now))
	if at.patient() {
		at.counts = at.counts.Patient()
		b.shared.Leave(at.room)
		at.room = 0
	}
	return nil
}

// timeout returns how long an attempt may take: its own timeout, or else the time left to
// the caller's deadline, or else a second.
func (b *Breaker) timeout(ctx context.Context, t *attempts.Terms) host.Wait {
	if own := t.Limit(b.config.AttemptTimeout); own > 0 {
		return host.Wait{Timeout: own, Own: true, Patience: own}
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		return host.Wait{Timeout: joint.DefaultAttemptTimeout, Patience: host.LongPatience}
	}
	left := time.Until(deadline)
	own, _ := t.Loop()
	client := t.ByClient(deadline)
	if own > 0 && left > own-min(own/10, 100*time.Millisecond) { // the attempt is just beginning, so this call is all of it
		return host.Wait{Timeout: own, Own: true, Patience: own}
	}
	left = max(left, 100*time.Millisecond)
	w := host.Wait{Timeout: min(left, 10*time.Second), Cancelled: client, Patience: left}
	if client {
		w.Patience = max(left, host.LongPatience)
	}
	return w
}

// telling returns the timeout by which others judge the endpoint. What a client has chosen for its own request is none.
func telling(w host.Wait) time.Duration {
	if w.Cancelled {
		return joint.DefaultAttemptTimeout
	}
	return w.Timeout
}

// admit applies the cluster's advice to a first attempt that it restricts, or to any other. It counts the demand of the calls that it refuses;
// the caller counts that of the others.
func (b *Breaker) admit(at *attempt, n int, class rank.Class) error {
	a := at.advice
	switch {
	case n == 0 && a.Mode != joint.RetryNone && (a.Told || a.Phi == coord.PhiFull):
		return nil // a diverted attempt is no retry, so it may go even if an operator has turned retries off
	case n != 1:
		err := b.retriesOff(a)
		if err != nil {
			b.shared.Held()
		}
		return err
	}
	r := rand.Uint32()
	if b.shared.Lets(a, class, at.terms.Turn(), r) {
		return nil
	}
	b.shared.Refused(class, r>>16)
	if err := a.RefusalOf(class); err != nil {
		return err
	}
	return dimmed(b.config.Service, b.endpoint, a, class) // the advice was published before the cluster could prepare refusals
}

// room counts an attempt in the window of this process, or returns the refusal if there is no room for it.
func (b *Breaker) room(at *attempt, n int) error {
	now := at.start
	as := hub.Asker{Turn: at.terms.Turn(), Retry: n > 1, Only: b.record.Lone.Load(), Timeout: at.wait.Patience, Chosen: at.wait.Cancelled, Spread: spread(now)}
	if n <= 1 {
		as.Class = at.terms.Priority.Class
	}
	var refusal window.Refusal
	switch at.room, refusal = b.shared.Enter(now, at.advice, as); {
	case refusal == window.None:
		return nil
	case n == 1:
		b.shared.Refused(as.Class, spread(now))
	case n > 1:
		b.shared.Held()
	}
	return b.crowded.get(b, now, refusal == window.Surge, n > 1)
}

// refused tells of a refusal: the request that is being served, if there is one, and the hook.
func (b *Breaker) refused(ctx context.Context, at *attempt, err error) error {
	e, ok := err.(*OpenError)
	if r := at.terms.Request(); r != nil {
		r.Failed(served.Call{
			Service: b.service(), Timeout: b.timeout(ctx, at.terms).Timeout, Refused: true, Maybe: ok && (e.Surge || e.Source != SourceOperator && e.Evidence.State == "closed"),
		})
	}
	if h := b.config.Hooks.Refused; h != nil && ok {
		h(ctx, e)
	}
	return err
}

// marked returns the context of an attempt that may be a probe, or be told to use a new connection.
func (b *Breaker) marked(ctx context.Context, at *attempt) context.Context {
	if b.renews(at.pass, at.start) {
		ctx = attempts.WithRenew(ctx)
	}
	if at.pass.isProbe() {
		at.pass.attend(at.terms)
		ctx = attempts.WithProbe(ctx)
	}
	return ctx
}

// end counts how an attempt has ended, and returns the error for its caller. ctx is that of the caller.
func (b *Breaker) end(ctx context.Context, at *attempt, err error) error {
	r, request := b.record, at.terms.Request()
	took := at.terms.Stopwatch.Took(at.start)
	now, lost := at.start+took, time.Duration(0)
	if took >= served.Long {
		lost = awake.Lost(took)
		if took -= lost; took >= served.Long {
			request.Waited(at.start, now)
		}
	}
	itself := took // without what the endpoint has waited for others
	if waited, ok := err.(*attempts.WaitedError); ok {
		err, itself = nil, max(took-waited.For, 0)
	}
	o := coord.Success
	if err != nil || b.config.Classify != nil || r.Unreached() {
		o = b.judge(at, endingOf(ctx, at.terms, err, took), lost > took)
	} else if request != nil {
		request.Succeeded(b.service())
	}
	b.count(at, o, err, itself, now)
	if r.Ended != nil {
		r.Ended(o, itself, now)
	}
	if o == coord.Success {
		r.GivenUp.Succeeded(now)
		if !r.Latency.Warm() || spread(at.start)&15 == 0 {
			b.learn(ctx, at.terms, took)
		}
	}
	return err
}

// count tells an outcome to the cluster, the window and the local machine.
func (b *Breaker) count(at *attempt, o coord.Outcome, err error, took, now time.Duration) {
	at.over = true
	b.record.Streak.Add(o)
	at.counts.End(o, took)
	if !b.shared.EndedWell(at.room, took) {
		b.shared.Over(now, at.room, o, took, at.wait.Known())
	}
	if o != coord.Success {
		o = b.judged(o, err, now)
	}
	at.pass.end(o, at.start)
}

// learn takes in how long a successful attempt took.
func (b *Breaker) learn(ctx context.Context, t *attempts.Terms, took time.Duration) {
	if t.LongPoll { // it took as long as it had to wait for news
		return
	}
	b.record.Latency.Add(took)
	b.record.GivenUp.Answered(took)
	if own := b.config.AttemptTimeout; own > 0 && own == t.Limit(own) { // not of calls that have a timeout of their own
		wait := time.Duration(0)
		if limit, call := t.Loop(); limit == own { // the caller waits for longer than that
			ctx = call
		}
		if until, ok := ctx.Deadline(); ok {
			wait = time.Until(until) + took
		}
		b.shared.Timing().Add(own, took, wait)
	}
}

// spread turns a time into a number that differs from call to call. This is cheaper than
// drawing one.
func spread(now time.Duration) uint32 { return uint32(now>>3) ^ uint32(now>>9) }
