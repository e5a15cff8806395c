package attempts

import (
	"context"
	"runtime"
	"strings"
	"time"
)

// ShowClientDeadline returns the context for a call that is made with ctx, whose Terms are t. Its
// Deadline includes a ClientDeadline, so that the call plans with it, and so that the program's
// function, a driver or gRPC can pass it on.
func (t *Terms) ShowClientDeadline(ctx context.Context) context.Context {
	if t.client == nil {
		return ctx
	}
	return t.client.show(ctx)
}

func (c *ClientDeadline) show(ctx context.Context) context.Context {
	first := c.firstToEnd(ctx)
	switch {
	case first == nil:
		return ctx
	case first.shown.Context == ctx:
		return &first.shown
	}
	return &shownDeadline{ctx, first}
}

// shownDeadline is a context that reports a ClientDeadline, which is earlier than its own.
type shownDeadline struct {
	context.Context //nolint:containedctx // it is a context itself
	client          *ClientDeadline
}

// Deadline implements context.Context.
//
// A call's function may set a timeout of its own and then stream the response, so that timeout needs
// a timer. Two alternatives were rejected. Hiding the client's deadline from the function leaves it
// nothing to pass on, and keeping that deadline after the response has begun cuts the stream.
func (s *shownDeadline) Deadline() (time.Time, bool) {
	if !s.client.Applies() || askedForTimer() {
		return s.Context.Deadline()
	}
	return s.client.until, true
}

type shownKey struct{}

// Value implements context.Context.
func (s *shownDeadline) Value(key any) any {
	if key == (shownKey{}) {
		return s
	}
	return s.Context.Value(key)
}

// LastingDeadline is ctx.Deadline without a ClientDeadline, which may yet be lifted.
func LastingDeadline(ctx context.Context) (time.Time, bool) {
	until, limited := ctx.Deadline()
	if !limited {
		return until, false
	}
	if s, ok := ctx.Value(shownKey{}).(*shownDeadline); ok && until.Equal(s.client.until) {
		return LastingDeadline(s.Context)
	}
	return until, true
}

// askedForTimer reports whether Deadline was called by context.WithTimeout and its kin, or for
// http.Client.Timeout. They ask only in order to omit their timer behind an earlier deadline.
func askedForTimer() bool {
	const first = 3 // the frame after runtime.Callers, this function, and Deadline
	var pc [1]uintptr
	for skip := first; runtime.Callers(skip, pc[:]) > 0; skip++ {
		name := runtime.FuncForPC(pc[0] - 1).Name()
		if !strings.HasSuffix(name, ".Deadline") { // Derived contexts pass the question on.
			return strings.HasPrefix(name, "context.") || strings.HasPrefix(name, "net/http.")
		}
	}
	return false
}
