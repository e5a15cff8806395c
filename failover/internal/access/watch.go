package access

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// Watch is the context of a call's first request, which is cancelled with attempts.ErrFailedOver if the
// group finds it stuck. It creates its timer only when Done is first called, so a request that never
// waits does not pay for one.
type Watch struct {
	context.Context //nolint:containedctx // it is a context itself
	request         Request
	alarm           atomic.Pointer[alarm] // nil until Done or Stop is called
}

// Request is a transport's view of a watched request. Its methods may be called on any goroutine.
type Request interface {
	// Destination returns the group and the endpoint of the request.
	Destination() (Holder, string)

	// MayMove reports whether the transport would still allow another attempt after a timeout.
	MayMove() bool
}

// StuckRule decides about one request. Its methods must not be called concurrently.
type StuckRule interface {
	// NextCheck returns the delay before the next call of BeginMove, or false if it would be too late.
	NextCheck() (time.Duration, bool)

	// BeginMove reports whether the request is cancelled now. If so, call EndMove when its call ends.
	BeginMove() bool
	EndMove()
}

// alarm is the state of a Watch that has a rule.
type alarm struct {
	ctx    context.Context //nolint:containedctx // it implements the Watch
	cancel context.CancelCauseFunc
	rule   StuckRule

	mu    sync.Mutex
	timer *time.Timer // nil unless the request is being watched
	moved bool
}

// unarmed is the alarm of a Watch that ends only with its parent.
var unarmed = new(alarm)

// Begin makes w a child of ctx, and returns it. Call Stop when the request has a response or an error,
// and End when its call ends.
func (w *Watch) Begin(ctx context.Context, r Request) context.Context {
	w.Context, w.request = ctx, r
	return w
}

// Stop ends the watch, and reports whether it has cancelled the request. Unless release is nil, call it
// when the context is no longer needed.
func (w *Watch) Stop() (cancelled bool, release context.CancelFunc) {
	w.alarm.CompareAndSwap(nil, unarmed)
	a := w.alarm.Load()
	if a == unarmed {
		return false, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stop()
	return a.moved, func() { a.cancel(nil) }
}

// End records the end of the call. It does nothing if Begin was not called.
func (w *Watch) End() {
	a := w.alarm.Load()
	if a == nil || a == unarmed {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stop() // The request may have ended in a panic.
	if a.moved {
		a.moved = false
		a.rule.EndMove()
	}
}

// Done implements context.Context.
func (w *Watch) Done() <-chan struct{} {
	if w.alarm.Load() == nil {
		w.arm()
	}
	return w.current().Done()
}

// Err implements context.Context.
func (w *Watch) Err() error { return w.current().Err() }

// Value implements context.Context.
func (w *Watch) Value(key any) any { return w.current().Value(key) }

func (w *Watch) current() context.Context {
	if a := w.alarm.Load(); a != nil && a != unarmed {
		return a.ctx
	}
	return w.Context
}

// arm sets w.alarm, unless another goroutine does so first.
func (w *Watch) arm() {
	group, endpoint := w.request.Destination()
	rule := To(group).StuckRule(w.Context, endpoint)
	if rule == nil {
		w.alarm.CompareAndSwap(nil, unarmed)
		return
	}
	a := &alarm{rule: rule}
	a.ctx, a.cancel = context.WithCancelCause(w.Context)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !w.alarm.CompareAndSwap(nil, a) {
		a.cancel(nil)
		return
	}
	if delay, ok := rule.NextCheck(); ok {
		a.timer = time.AfterFunc(delay, w.check)
	}
}

// check cancels the request if the rule says so, and otherwise sets the timer again.
func (w *Watch) check() {
	a := w.alarm.Load()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.timer == nil || a.ctx.Err() != nil {
		return // The request is over.
	}
	if !w.request.MayMove() {
		return
	}
	if a.moved = a.rule.BeginMove(); a.moved {
		a.cancel(attempts.ErrFailedOver)
		return
	}
	if delay, ok := a.rule.NextCheck(); ok {
		a.timer.Reset(delay)
	}
}

// stop stops the timer. The caller must hold a.mu.
func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
}
