package attempts

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// ErrTimeout is the cause with which an attempt's context ends when the attempt has used up its
// own timeout, as opposed to the caller's.
var ErrTimeout = fmt.Errorf("retry: attempt timed out after its AttemptTimeout: %w", context.DeadlineExceeded)

// Context is the context of one attempt. It ends like the result of context.WithTimeoutCause, but creates the timer only when
// somebody waits for the end. Most attempts are over before that.
type Context struct {
	context.Context //nolint:containedctx // it is a context itself
	terms           Terms
	until           time.Duration // as a reading of clock.Now; 0: it has no timeout, or one by a Stopwatch
	limit           time.Duration // the whole timeout
	below           atomic.Int64  // see Below

	timer  atomic.Pointer[timer] // nil until somebody waits, or End is called
	marked bool                  // its Terms differ from those of its parent in more than the timeout
}

// timer is the context that has the timer of a Context.
type timer struct {
	context.Context //nolint:containedctx // it is a context itself
	cancel          context.CancelFunc
}

// unwaited is the timer of a Context that has ended before anybody waited for that.
var unwaited = &timer{cancel: func() {}}

// Begin returns the context of the n-th attempt of a call, counted from 1. The attempt begins now and may take
// the given time, unless the Terms say otherwise. Call End when it is over. A first attempt without a timeout
// needs no context of its own: the Context is then nil, and End does nothing.
//
// call is the context of the call, whose Terms these are, and ctx the one that a breaker gives to the attempt: the same, or one
// from WithProbe or WithRenew, which Begin completes.
//
// Under a Stopwatch with Bounds set the context has no deadline, because the end of the timeout moves with every
// Restart.
func (t *Terms) Begin(call, ctx context.Context, n int, timeout, now time.Duration) (context.Context, *Context) {
	if timeout = t.Limit(timeout); n <= 1 && timeout <= 0 {
		return ctx, nil
	}
	c, _ := ctx.(*Context)
	if above, _ := call.(*Context); c == nil || c == above { // in a call that is itself made within an attempt, ctx may be the context of that one
		c = &Context{Context: ctx, terms: *t, marked: n > 1}
	} else {
		c.marked = true
	}
	if n > 1 {
		c.terms.tier = c.terms.tier.again(n, now)
	}
	switch w := t.Stopwatch; {
	case timeout <= 0:
	case w != nil && w.Bounds:
		bound := new(timer)
		c.Context, bound.cancel = w.bound(c.Context, timeout)
		c.timer.Store(bound)
	default:
		c.until, c.limit, c.terms.bounded = now+timeout, timeout, c
	}
	return c, c
}

// Bounded returns how much of the timeout is left, which is negative after it, and the context without the timeout. It
// returns false if the context ends only with its parent, or by a Stopwatch.
func (c *Context) Bounded() (left time.Duration, without context.Context, ok bool) {
	if c.until == 0 {
		return 0, nil, false
	}
	without = c.Context
	if c.marked {
		same := &carrier{Context: c.Context, terms: c.terms}
		same.terms.bounded, without = Of(c.Context).bounded, same
	}
	return c.until - clock.Now(), without, true
}

// Loop returns the timeout of the attempt within which the calls are made, and the context of the call that makes that
// attempt. They are 0 and nil if there is none with a timeout, or with one by a Stopwatch.
func (t *Terms) Loop() (timeout time.Duration, call context.Context) {
	if c := t.bounded; c != nil {
		return c.limit, c.Context
	}
	return 0, nil
}

// End ends the context, as a context.CancelFunc does, if it has a timeout.
func (c *Context) End() {
	if c != nil && !c.timer.CompareAndSwap(nil, unwaited) {
		c.timer.Load().cancel()
	}
}

// wait returns the context that has the timer, and creates it if necessary.
func (c *Context) wait() context.Context {
	for c.until != 0 {
		old := c.timer.Load()
		if old != nil && old != unwaited {
			return old.Context
		}
		t := new(timer)
		if old == unwaited { // End was called before the timeout, so the cause is not the timeout, even if that has passed since
			t.Context, t.cancel = context.WithCancel(c.Context)
			t.cancel()
		} else {
			t.Context, t.cancel = context.WithTimeoutCause(c.Context, c.until-clock.Now(), ErrTimeout)
		}
		if !c.timer.CompareAndSwap(old, t) {
			t.cancel()
		}
	}
	return c.Context
}

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} { return c.wait().Done() }

// Err implements context.Context.
func (c *Context) Err() error {
	if c.until == 0 {
		return c.Context.Err()
	}
	over := c.timer.Load() != nil
	switch late := clock.Now() >= c.until; {
	case late: // the timer may not have fired yet
		w := c.wait()
		<-w.Done()
		return w.Err()
	case over:
		return c.wait().Err()
	}
	return c.Context.Err()
}

// Deadline implements context.Context.
func (c *Context) Deadline() (time.Time, bool) {
	if c.until == 0 {
		return c.Context.Deadline()
	}
	own := time.Now().Add(c.until - clock.Now())
	if d, ok := c.Context.Deadline(); ok && d.Before(own) {
		return d, true
	}
	return own, true
}

// Value implements context.Context.
func (c *Context) Value(key any) any {
	if IsKey(key) {
		return &c.terms
	}
	if t := c.timer.Load(); t != nil && t.Context != nil {
		return t.Value(key)
	}
	return c.Context.Value(key)
}
