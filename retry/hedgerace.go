package retry

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// race runs a first attempt on the caller's goroutine and, if necessary, a hedge on the
// goroutine of a timer. A call that is fast enough starts no goroutine.
//
// Invariants:
//  1. The hedge is sent only while the first attempt is running, and only after it has
//     been paid for.
//  2. The timer's goroutine ends before the caller's goroutine continues, even if that
//     panics.
//  3. An attempt that decides the call cancels the other one. A success decides the call, and so
//     does an error that is not retryable.
type race struct {
	call  Call          // the hedge's own Call
	took  time.Duration // duration of the first attempt
	ended sync.WaitGroup

	mu        sync.Mutex
	firstDone bool                    // the first attempt has ended
	cancel    context.CancelCauseFunc // cancels the hedge; nil until that is sent
	decided   int                     // number of the attempt that decided the call, or 0

	// Only the hedge writes the fields below. Read them after it has ended.
	sent           bool
	err            error
	cancelledFirst bool // the hedge has cancelled the first attempt
	later          bool // the hedge ended after the first attempt
	panicked       error
	exited         bool // the hedge has ended its goroutine
}

// runner runs an attempt.
type runner = func(context.Context, *Call) error

// hedged calls run for the first attempt of a call and, if that takes long, calls it again
// for a hedge. The hedge has a Call of its own, whose Number is 2, and a goroutine of its
// own, which has ended when hedged returns. Just before it sends the hedge, that goroutine
// calls to for the hedge's route; a Mode other than ModeAll prevents the hedge. tail is the
// latency estimate for the endpoint of the first attempt, or nil if that is unknown.
//
// hedged returns the error of one of the two attempts, and whether that was the hedge. To
// c, the two together are the current attempt. A panic of the hedge continues on the
// caller's goroutine.
func (c *Call) hedged(ctx context.Context, tail *quantile.P95, to func() Route, run runner) (hedge bool, err error) {
	r := &race{call: Call{policy: c.policy, hedgedAfter: c.policy.Hedge.delay(tail)}}
	err = r.run(ctx, c, to, run)
	if r.panicked != nil {
		panic(r.panicked)
	}
	if r.exited {
		runtime.Goexit()
	}
	// A cancelled attempt would have taken even longer.
	if tail != nil && (err == nil || r.cancelledFirst && r.err == nil) {
		tail.Add(r.took)
	}
	if r.sent {
		c.attempts.Hedged(attempts.NotSent(err))
	}
	if r.hedgeWins(err) {
		return true, r.err
	}
	return false, err
}

// run runs the first attempt, and the hedge if that becomes due.
func (r *race) run(ctx context.Context, c *Call, to func() Route, run runner) (err error) {
	start := clock.Now()
	if r.call.hedgedAfter == 0 {
		err = run(ctx, c)
		r.took = clock.Now() - start
		return err
	}
	first, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.ended.Add(1)
	timer := time.AfterFunc(r.call.hedgedAfter, func() {
		defer r.ended.Done()
		r.hedge(ctx, cancel, to, run)
	})
	decides := true // stays true if run panics or ends its goroutine
	defer func() {
		if !timer.Stop() {
			r.firstEnded(decides)
			r.ended.Wait()
		}
	}()
	err = run(first, c)
	r.took = clock.Now() - start
	decides = c.policy.decides(err)
	return err
}

// hedge sends the hedge, if that is allowed. The timer calls it.
func (r *race) hedge(ctx context.Context, cancelFirst context.CancelCauseFunc, to func() Route, run runner) {
	returned := false
	defer func() {
		if returned {
			return
		}
		if v := recover(); v != nil {
			r.panicked = &panicError{v, debug.Stack()}
		} else {
			r.exited = true
		}
		cancelFirst(ErrSuperseded)
	}()
	if token, ok := r.pay(ctx, to()); ok {
		own, cancel := context.WithCancelCause(attempts.WithHedge(ctx))
		defer cancel(nil)
		r.call.attempts = budget.HedgeFor(token)
		if r.begin(cancel) {
			r.hedgeEnded(run(own, &r.call), cancelFirst)
		}
		if !r.sent {
			r.call.attempts.Refused(r.call.policy.Budget.core())
		}
	}
	returned = true
}

// pay takes a token for the hedge. It returns false if the hedge must not be sent or cannot
// be paid for.
func (r *race) pay(ctx context.Context, to Route) (budget.Token, bool) {
	if to.Mode != ModeAll || to.Pushback > 0 || ctx.Err() != nil || timeRemaining(ctx, to.Latency) <= 0 {
		return budget.Token{}, false
	}
	b := r.call.policy.Budget
	if b == nil {
		return budget.Token{}, true
	}
	t, ok, _ := b.borrow(ctx, budget.Retry{Mode: to.Mode, Nested: attempts.Of(ctx).InRetry()}, maxHedgeTokenWait)
	return t, ok
}

// begin reports whether the first attempt is still running, so that the hedge may be sent.
// cancel cancels the hedge.
func (r *race) begin(cancel context.CancelCauseFunc) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancel = cancel
	return !r.firstDone
}

func (r *race) hedgeEnded(err error, cancelFirst context.CancelCauseFunc) {
	r.sent, r.err = !attempts.NotSent(err), err
	decides := r.sent && r.call.policy.decides(err)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.later = r.firstDone
	if decides && r.decided == 0 {
		r.decided = 2
		r.cancelledFirst = !r.firstDone
		cancelFirst(ErrSuperseded)
	}
}

func (r *race) firstEnded(decides bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.firstDone = true
	if decides && r.decided == 0 {
		r.decided = 1
		if r.cancel != nil {
			r.cancel(ErrSuperseded)
		}
	}
}

// decides reports whether an attempt that ended with err ends the call.
func (p *Policy) decides(err error) bool {
	if err == nil {
		return true
	}
	_, again := p.classify(err)
	return !again
}

// hedgeWins reports whether the call takes the outcome of the hedge rather than that of the first
// attempt, which is err. The call takes the attempt that succeeded, or else the one that decided
// the call, or else the one that ended later.
func (r *race) hedgeWins(err error) bool {
	switch {
	case !r.sent:
		return false
	case attempts.NotSent(err):
		return true
	case (err == nil) != (r.err == nil):
		return r.err == nil
	case r.decided != 0:
		return r.decided == 2
	}
	return r.later
}

// panicError carries a panic of the hedge and its stack to the caller's goroutine.
type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("%v\n\n%s", e.value, e.stack) }

// Unwrap returns the value of the panic if it is an error.
func (e *panicError) Unwrap() error {
	err, _ := e.value.(error)
	return err
}
