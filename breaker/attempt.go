package breaker

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/awake"
	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/coord"
	"github.com/murmuration-go/murmuration/internal/host"
	"github.com/murmuration-go/murmuration/internal/hub"
	"github.com/murmuration-go/murmuration/internal/rank"
	"github.com/murmuration-go/murmuration/internal/served"
	"github.com/murmuration-go/murmuration/internal/window"
)

// attempt is one attempt, from begin to end, and has what its outcome is counted in.
//
// Each healthy call comes through here, and a function call costs a tenth of what reading the clock does. So what only some attempts
// need stands behind a condition.
type attempt struct {
	advice *coord.Advice // under which it was sent
	pass   *pass         // of the local machine; nil if that has no say
	room   window.Sent
	counts hub.Attempt
	start  time.Duration
	wait   host.Wait
	watch  *attempts.Stopwatch
	over   bool // it has been counted
}

// begin begins the n-th attempt of a call (see DoAttempt), unless the cluster, the window or the local machine refuses it.
func (b *Breaker) begin(ctx context.Context, at *attempt, n int) (refusal error) {
	a, class := b.shared.Advice(), rank.Critical
	if n == 1 {
		class = attempts.Of(ctx).Priority.Class
	}
	if n != 1 || !a.Told && a.Phi < coord.PhiFull {
		if err := b.admit(ctx, a, n, class); err != nil {
			return err
		}
	}
	now := clock.Now()
	room, ok := b.shared.Counted(now)
	if !ok {
		if room, refusal = b.room(ctx, a, n, class, now); refusal != nil {
			return refusal
		}
	}
	if n == 1 {
		b.shared.Wanted(spread(now))
		if class != rank.Critical {
			b.shared.Classed(class, spread(now))
		}
	}
	at.advice, at.room, at.start = a, room, now
	if at.pass, refusal = b.enter(a, now); refusal != nil {
		b.shared.Leave(room)
		if n == 1 {
			b.shared.RefusedByBreaker()
		}
		return refusal
	}
	awake.Calling(now)
	at.wait = b.timeout(ctx)
	b.shared.Untimed(!at.wait.Own)
	at.counts = b.shared.SendClassed(a, class, telling(at.wait), n > 1, spread(now))
	if at.watch = attempts.Of(ctx).Stopwatch; at.watch != nil || attempts.Of(ctx).LongPoll {
		at.counts = at.counts.Patient()
		b.shared.Leave(at.room) // it needs no room
		at.room = 0
	}
	return nil
}

// marked returns the context of an attempt that may be a probe, or be told to use a new connection.
func (b *Breaker) marked(ctx context.Context, at *attempt) context.Context {
	probe := at.pass.isProbe()
	if b.renews(at.pass, at.start) {
		ctx = attempts.WithRenew(ctx)
	}
	if probe {
		at.pass.attend(ctx)
		return attempts.WithProbe(ctx)
	}
	return ctx
}

// end counts how an attempt has ended, and returns the error for its caller. ctx is that of the caller.
func (b *Breaker) end(ctx context.Context, at *attempt, err error) error {
	took := at.watch.Took(at.start)
	now, lost := at.start+took, time.Duration(0)
	if took >= served.Long {
		lost = awake.Lost(took)
		if took -= lost; took >= served.Long {
			attempts.Of(ctx).Request().Waited(at.start, now)
		}
	}
	itself := took // without what the endpoint has waited for others
	if waited, ok := err.(*attempts.WaitedError); ok {
		err, itself = nil, max(took-waited.For, 0)
	}
	o := coord.Success
	if err != nil || b.config.Classify != nil || b.awayAt.Load() != 0 {
		o = b.outcome(ctx, err, took, at.wait, at.advice)
		if err != nil && lost > took { // this process mostly stood still, so that no answer could have reached it
			o = coord.Neutral
		}
		b.notePushback(err, o)
	}
	b.count(at, o, err, itself, now)
	if err == nil && o == coord.Success {
		attempts.Of(ctx).Request().Succeeded(b.service())
	} else {
		b.tell(ctx, err, o, took, at.wait, at.advice.Thr)
	}
	if b.ended != nil {
		b.ended(o, itself, now)
	}
	if o == coord.Success {
		b.givenUp.Succeeded(now)
		if !b.latency.Warm() || spread(at.start)&15 == 0 {
			b.learn(ctx, took)
		}
	}
	return err
}

// abort counts an attempt as a failure whose function has panicked or ended its goroutine, or whose Classify has.
func (b *Breaker) abort(at *attempt) {
	now := clock.Now()
	b.awayAt.Store(0)
	b.count(at, coord.Failure, nil, now-at.start, now)
}

// count tells an outcome to the cluster, the window and the local machine.
func (b *Breaker) count(at *attempt, o coord.Outcome, err error, took, now time.Duration) {
	at.over = true
	b.streak.Add(o)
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
func (b *Breaker) learn(ctx context.Context, took time.Duration) {
	if attempts.Of(ctx).LongPoll { // it took as long as it had to wait for news
		return
	}
	b.latency.Add(took)
	b.givenUp.Answered(took)
	if own := b.config.AttemptTimeout; own == attempts.Of(ctx).Limit(own) { // not of calls that have a timeout of their own
		wait := time.Duration(0)
		if limit, call := attempts.Of(ctx).Loop(); call != nil && limit == own { // the caller waits for longer than that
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
