package lifetime_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/lifetime"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

type key struct{}

var errLate = errors.New("late")

// loops make contexts of a retry loop that end after a second.
var loops = map[string]func(ctx context.Context) (context.Context, func()){
	"bounded": func(ctx context.Context) (context.Context, func()) {
		ctx, own := attempts.Of(ctx).Begin(ctx, ctx, 1, time.Second, clock.Now())
		return ctx, own.End
	},
	"any other": func(ctx context.Context) (context.Context, func()) {
		return context.WithTimeoutCause(ctx, time.Second, errLate)
	},
}

func TestLife(t *testing.T) {
	for name, loop := range loops {
		t.Run(name, func(t *testing.T) { virtualtime.Test(t, func(t *testing.T) { testLife(t, loop) }) })
	}
}

func testLife(t *testing.T, timed func(context.Context) (context.Context, func())) {
	begin := func(caller context.Context) (lifetime.Life, context.Context) {
		loop, cancel := timed(context.WithValue(caller, key{}, "v"))
		t.Cleanup(cancel)
		return lifetime.Begin(caller, loop), loop
	}
	caller, leave := context.WithCancel(t.Context())
	// Until the endpoint responds, the timeout of the attempt counts.
	l, loop := begin(caller)
	ctx := l.Context()
	if _, ok := ctx.Deadline(); ok || ctx.Value(key{}) != "v" {
		t.Errorf("the context tells of the attempt's deadline (%v), or lacks its values", ok)
	}
	<-loop.Done()
	synctest.Wait()
	if ctx.Err() == nil || l.Responded() {
		t.Error("late, and the context goes on")
	}
	// After the response, the context lasts until its holder ends it.
	l, loop = begin(caller)
	ctx = l.Context()
	if !l.Responded() {
		t.Error("not answered in time")
	}
	end := l.Keep()
	l.EndUnlessKept()
	<-loop.Done()
	synctest.Wait()
	if ctx.Err() != nil {
		t.Errorf("the context of what was kept ended by %v", ctx.Err())
	}
	end()
	if ctx.Err() == nil {
		t.Error("it did not end with what was kept")
	}
	// It never outlasts the caller's context.
	l, _ = begin(caller)
	leave()
	<-l.Context().Done()
	if l.Context().Err() != context.Canceled {
		t.Errorf("the caller left, and the context ended by %v", l.Context().Err())
	}
	l.EndUnlessKept()
}

func TestLifeThatLeavesNothing(t *testing.T) {
	bounded, cancel := loops["bounded"](t.Context())
	defer cancel()
	l := lifetime.Begin(t.Context(), bounded)
	l.EndUnlessKept()
	if l.Context().Err() == nil {
		t.Error("the context goes on")
	}
	// If the loop's context has no end of its own, it is used as it is.
	loop := context.WithValue(t.Context(), key{}, "v")
	same := lifetime.Begin(t.Context(), loop)
	same.EndUnlessKept()
	if same.Context() != loop || !same.Responded() || same.Keep() != nil {
		t.Error("there is more to it than the loop's context")
	}
}

func TestCancellableLife(t *testing.T) {
	loop := context.WithValue(t.Context(), key{}, "v")
	l := lifetime.BeginCancellable(t.Context(), loop)
	ctx := l.Context()
	if ctx.Value(key{}) != "v" || !l.Responded() {
		t.Error("it lacks the loop's values, or is late")
	}
	if l.CancelFunc()(); ctx.Err() == nil || loop.Err() != nil {
		t.Errorf("cut, and ended by %v, the loop's context by %v", ctx.Err(), loop.Err())
	}
	l.EndUnlessKept()
}

// TestCause checks that the context reports the cause of the caller's context, long after the retry
// loop has ended.
func TestCause(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		caller, leave := context.WithTimeout(t.Context(), time.Minute)
		defer leave()
		loop, end := context.WithCancel(caller)
		l := lifetime.Begin(caller, loop)
		l.Responded()
		end()
		defer l.Keep()()
		<-l.Context().Done()
		if err := context.Cause(l.Context()); err != context.DeadlineExceeded {
			t.Errorf("ended because of %v", err)
		}
	})
}
