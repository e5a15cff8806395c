// Package lifetime keeps the context of an attempt alive for what the attempt has opened,
// such as a response body or a stream, after the attempt itself has ended.
package lifetime

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// Life controls how long the context of an attempt lasts. Until the endpoint responds, it lasts as
// long as the retry loop's context for the attempt, which has the timeout. After that it lasts
// until the response body or stream ends, but not longer than the caller's context.
//
// If the loop's context ends only with the caller's, it is used as it is.
type Life struct {
	ctx    context.Context    //nolint:containedctx // keeping it alive is what a Life is for
	cancel context.CancelFunc // nil if ctx is the loop's context
	stop   func() bool        // detaches ctx from the loop's context; nil if it is not attached
	alarm  *time.Timer        // used instead of stop if only the attempt's timeout ends the loop's context
	kept   bool
}

// Begin begins the life of an attempt. loop is the retry loop's context for the attempt,
// which is derived from the caller's.
func Begin(caller, loop context.Context) Life {
	if left, without, ok := onlyTimeout(caller, loop); ok {
		ctx, cancel := context.WithCancel(without)
		return Life{ctx: ctx, cancel: cancel, alarm: time.AfterFunc(left, cancel)}
	}
	if loop.Done() == caller.Done() {
		return Life{ctx: loop}
	}
	ctx, cancel := context.WithCancel(&joined{caller, loop})
	stop := context.AfterFunc(loop, func() {
		if caller.Err() == nil { // otherwise ctx ends by itself, with the right Err
			cancel()
		}
	})
	return Life{ctx: ctx, cancel: cancel, stop: stop}
}

// onlyTimeout is like attempts.Context.Bounded for loop. It returns false unless that timeout is all
// that ends loop before the caller's context.
func onlyTimeout(caller, loop context.Context) (left time.Duration, without context.Context, ok bool) {
	if c, ok := loop.(*attempts.Context); ok && c.Context.Done() == caller.Done() {
		return c.Bounded()
	}
	return 0, nil, false
}

// BeginCancellable is like Begin, for an attempt that can also be ended through CancelFunc.
func BeginCancellable(caller, loop context.Context) Life {
	l := Begin(caller, loop)
	if l.cancel == nil {
		l.ctx, l.cancel = context.WithCancel(loop)
	}
	return l
}

// Adopt makes a child of Context end with the life. cancel ends that child, and may be nil.
func (l *Life) Adopt(cancel context.CancelFunc) {
	if l.cancel == nil { // Otherwise the child ends with its parent.
		l.cancel = cancel
	}
}

// CancelFunc returns the function that ends the attempt, or nil if only the loop can end it.
func (l *Life) CancelFunc() context.CancelFunc { return l.cancel }

// Context returns the context for the attempt. It has the values of the loop's context.
func (l *Life) Context() context.Context { return l.ctx }

// Responded records that the endpoint has responded, and detaches the attempt from the loop's
// context. It returns false if that context had already ended.
func (l *Life) Responded() bool {
	if l.alarm != nil {
		return l.alarm.Stop()
	}
	return l.stop == nil || l.stop()
}

// Keep makes the caller responsible for ending the life, by calling the function returned.
// That is nil if there is nothing to do.
func (l *Life) Keep() context.CancelFunc {
	l.kept = true
	return l.cancel
}

// EndUnlessKept ends the life unless Keep was called.
func (l *Life) EndUnlessKept() {
	if !l.kept {
		l.End()
	}
}

// End ends the life. It may be called several times, and by several goroutines.
func (l *Life) End() {
	if l.cancel != nil {
		_ = l.Responded()
		l.cancel()
	}
}

// Value is a result that lives on after its call has returned, such as a stream. Outlive
// waits for its end and returns the error with which it ended, so that hooks learn how the
// call really ended.
type Value interface{ Outlive() error }

// joined has the lifetime of one context and the values of another.
type joined struct {
	context.Context                 //nolint:containedctx // it is a context itself
	values          context.Context //nolint:containedctx // the same
}

func (j *joined) Value(key any) any {
	if key == causeKey {
		return j.Context.Value(key)
	}
	return j.values.Value(key)
}

// causeKey is the context key by which context.Cause finds out why a context has ended. The values
// come from another context, which may have ended before, and for another reason.
var causeKey = KeyOf(context.Cause)

// KeyOf returns the key by which a function of another package looks for its value in a context.
func KeyOf[T any](look func(context.Context) T) any {
	k := keyFinder{Context: context.Background()}
	look(&k)
	return k.key
}

// keyFinder is a context that records the last key that it was asked for.
type keyFinder struct {
	context.Context //nolint:containedctx // it is a context itself
	key             any
}

func (*keyFinder) Err() error { return context.Canceled }

func (k *keyFinder) Value(key any) any {
	k.key = key
	return nil
}

// AfterFunc is the method by which package context can follow a context of an unknown type
// without starting a goroutine.
func (j *joined) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(j.Context, f) }
