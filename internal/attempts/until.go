package attempts

import (
	"context"
)

// Until is the context of a call whose transport can forbid further attempts, for example because
// its connection was closed. It is cheaper than merging two contexts.
type Until struct {
	carrier
	end  context.Context //nolint:containedctx // of whatever makes the call; may be nil
	call Call            // nil if it may be repeated
}

// Call is a transport's view of a call.
type Call interface {
	// MayRepeat reports whether the call may be repeated once an attempt has reached its endpoint.
	MayRepeat() bool
}

// Begin makes u a child of ctx and returns it. Its call makes no further attempt once end is done.
// If end or call is nil, the one from ctx is inherited.
func (u *Until) Begin(ctx, end context.Context, call Call) context.Context {
	t := u.derive(ctx)
	if above := t.until; above != nil {
		u.end, u.call = above.end, above.call
	}
	if end != nil {
		u.end = end
	}
	if call != nil {
		u.call = call
		t.Stream = nil // see WithoutStream
	}
	t.until = u
	return u
}

// Unrepeatable returns the context of a call that must not be repeated.
func Unrepeatable(ctx context.Context) context.Context { return new(Until).Begin(ctx, nil, never{}) }

type never struct{}

func (never) MayRepeat() bool { return false }

// MayRepeat reports whether the call may be repeated. If not, its attempt is never cut short in
// favour of a faster endpoint.
func (t *Terms) MayRepeat() bool {
	return t.until == nil || t.until.call == nil || t.until.call.MayRepeat()
}

// ByTransport reports whether a transport has described the call. The gRPC transport does so for
// every call.
func (t *Terms) ByTransport() bool { return t.until != nil && t.until.call != nil }

// Waiter is a Call that needs to know when it waits.
type Waiter interface {
	// BeginWait is called before each wait of the call, or of a call that is nested in it. It must
	// not block, and must be safe for concurrent use.
	BeginWait()
}

// BeginWait tells the transport that the call is about to wait.
func (t *Terms) BeginWait() {
	if t.until == nil {
		return
	}
	if w, ok := t.until.call.(Waiter); ok {
		w.BeginWait()
	}
}

// HasEnded reports whether the call must make no further attempt.
func (t *Terms) HasEnded() bool {
	return t.until != nil && t.until.end != nil && t.until.end.Err() != nil
}

// End returns a channel that is closed when HasEnded becomes true, or nil if it never will.
func (t *Terms) End() <-chan struct{} {
	if t.until == nil || t.until.end == nil {
		return nil
	}
	return t.until.end.Done()
}
