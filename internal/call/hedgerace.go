package call

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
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
//     does an error that is not retryable, after Hedge.Grace. A streamed response is a success from
//     its beginning.
type race struct {
	count  Count // the hedge's own
	budget *Budget
	stream *attempts.Stream // nil unless the attempts report when their responses begin
	grace  func(ofHedge bool) time.Duration
	start  time.Duration
	took   time.Duration // the latency of the first attempt
	ended  sync.WaitGroup

	cancelFirst context.CancelCauseFunc

	mu          sync.Mutex
	firstDone   bool                    // the first attempt has ended
	cancelHedge context.CancelCauseFunc // does nothing until the hedge is sent
	decided     int                     // the attempt that has decided the call, or 0
	overtaken   bool                    // the hedge has decided the call while the first attempt was running
	oneEnded    chan struct{}           // receives a value when either attempt has ended; nil until the hedge is sent

	// Only the hedge writes the fields below. Read them after it has ended.
	sent     bool
	result   attempts.Result
	last     bool // it has ended after the first attempt
	panicked error
	exited   bool // the hedge has ended its goroutine
}

// The attempts of a race.
const (
	firstAttempt = 1
	hedgeAttempt = 2
)

// runner runs an attempt.
type runner = func(context.Context, *Count) attempts.Result

// race calls run for the first attempt of a call and, if that takes long, again for a hedge. The
// hedge has a Count of its own, whose Number is 2, and a goroutine of its own, which has ended when
// race returns. The attempt whose result race does not return is counted in c. A panic of the hedge
// continues on the caller's goroutine.
func (h *Hedge) race(ctx context.Context, c *Count, run runner) (hedge bool, res attempts.Result) {
	r, tail := &race{count: Count{Sent: 1, HedgedAfter: h.delay()}, budget: h.Budget, stream: h.Stream, grace: h.Grace, cancelHedge: func(error) {}}, h.Tail
	res = r.run(ctx, c, h.To, run)
	if r.panicked != nil {
		panic(r.panicked)
	}
	if r.exited {
		runtime.Goexit()
	}
	// A cancelled attempt would have taken even longer.
	if tail != nil && (res.Err == nil || r.overtaken) {
		tail.Add(r.took)
	}
	if r.sent && res.Ran() {
		c.Sent++
	}
	if r.hedgeWins(&res) {
		return true, r.result
	}
	return false, res
}

// run runs the first attempt, and the hedge if that becomes due.
func (r *race) run(ctx context.Context, c *Count, to func() Route, run runner) (res attempts.Result) {
	r.start = clock.Now()
	if r.count.HedgedAfter == 0 {
		return r.runFirst(ctx, c, run)
	}
	first, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.cancelFirst = cancel
	r.ended.Add(1)
	timer := time.AfterFunc(r.count.HedgedAfter, func() {
		defer r.ended.Done()
		r.hedge(ctx, to, run)
	})
	decides := true // stays true if run panics or ends its goroutine
	defer func() {
		if !timer.Stop() {
			r.firstEnded(decides)
			r.ended.Wait()
		}
	}()
	res = r.runFirst(first, c, run)
	decides = !res.Repeat
	r.awaitOther(&res, false)
	return res
}

// runFirst runs the first attempt, and measures its latency.
func (r *race) runFirst(ctx context.Context, c *Count, run runner) (res attempts.Result) {
	if r.stream == nil {
		res = run(ctx, c)
		r.took = clock.Now() - r.start
		return res
	}
	l := r.stream.Listen(ctx, func() error { return r.claim(firstAttempt) }, func() { r.took = clock.Now() - r.start })
	res = run(l, c)
	begun := l.End()
	if !begun {
		r.took = clock.Now() - r.start
	}
	return res
}

// claim lets an attempt decide the call, and cancels the other one. It returns ErrSuperseded if that
// has decided the call already.
func (r *race) claim(attempt int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.decide(attempt)
	if r.decided != attempt {
		return ErrSuperseded
	}
	return nil
}

// decide is claim for a caller that holds the lock.
func (r *race) decide(attempt int) {
	if r.decided != 0 {
		return
	}
	r.decided = attempt
	if attempt == firstAttempt {
		r.cancelHedge(ErrSuperseded)
		return
	}
	r.overtaken = !r.firstDone
	r.cancelFirst(ErrSuperseded)
}

// isDecided reports whether an attempt has decided the call.
func (r *race) isDecided() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.decided != 0
}

// hedge sends the hedge, if that is allowed. The timer calls it.
func (r *race) hedge(ctx context.Context, to func() Route, run runner) {
	if r.isDecided() {
		return // The response to the first attempt has begun.
	}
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
		r.cancelFirst(ErrSuperseded)
	}()
	if token, ok := r.pay(ctx, to()); ok {
		own, cancel := context.WithCancelCause(attempts.WithHedge(ctx))
		defer cancel(nil)
		if r.stream != nil {
			own = r.stream.Listen(own, func() error { return r.claim(hedgeAttempt) }, func() {})
		}
		r.count.Token = token
		if r.begin(cancel) {
			r.hedgeEnded(run(own, &r.count))
		}
		if !r.sent {
			r.count.Refund(r.budget.Core())
		}
	}
	returned = true
}

// pay takes a token for the hedge. It returns false if the hedge must not be sent or cannot
// be paid for.
func (r *race) pay(ctx context.Context, to Route) (budget.Token, bool) {
	if to.Mode != inspect.RetryAll || to.Pushback > 0 {
		return budget.Token{}, false // The endpoint must get no extra load.
	}
	if ctx.Err() != nil || !HasTime(ctx, to.Latency) {
		return budget.Token{}, false
	}
	b := r.budget
	if b == nil {
		return budget.Token{}, true
	}
	t, ok, _ := b.borrow(ctx, budget.Retry{Mode: to.Mode, Nested: attempts.Of(ctx).InRetry()}, maxHedgeTokenWait)
	return t, ok
}

// begin reports whether the first attempt still has no response, so that the hedge may be sent.
// cancel cancels the hedge.
func (r *race) begin(cancel context.CancelCauseFunc) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancelHedge = cancel
	r.oneEnded = make(chan struct{}, 2)
	return !r.firstDone && r.decided == 0
}

// awaitOther gives the other attempt its grace period if res is a final error.
func (r *race) awaitOther(res *attempts.Result, ofHedge bool) {
	if r.grace == nil || res.Err == nil || res.Repeat {
		return
	}
	r.mu.Lock()
	otherEnded := r.oneEnded
	r.mu.Unlock()
	if otherEnded == nil {
		return
	}
	if grace := r.grace(ofHedge); grace > 0 {
		select {
		case <-otherEnded:
		case <-time.After(grace):
		}
	}
}

func (r *race) hedgeEnded(res attempts.Result) {
	r.sent, r.result = res.Ran(), res
	decides := r.sent && !res.Repeat
	r.awaitOther(&res, true)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.oneEnded <- struct{}{}
	r.last = r.firstDone
	if decides {
		r.decide(hedgeAttempt)
	}
}

func (r *race) firstEnded(decides bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.firstDone = true
	if r.oneEnded != nil {
		r.oneEnded <- struct{}{}
	}
	if decides {
		r.decide(firstAttempt)
	}
}

// hedgeWins reports whether the call takes the outcome of the hedge rather than that of the first
// attempt, which is res. The call takes the attempt that succeeded, or else the one that decided
// the call, or else the one that ended later.
func (r *race) hedgeWins(res *attempts.Result) bool {
	switch {
	case !r.sent:
		return false
	case !res.Ran():
		return true
	case (res.Err == nil) != (r.result.Err == nil):
		return r.result.Err == nil
	case r.decided != 0:
		return r.decided == hedgeAttempt
	}
	return r.last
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
