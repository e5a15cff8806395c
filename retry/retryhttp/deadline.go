package retryhttp

import (
	"context"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
)

// clientDeadline ends the context of a request when the client's timeout expires, unless the
// response has begun: a client that is reading a response keeps reading.
//
// The context of the request is a standard cancelCtx that is derived from it. Contexts that are
// derived from that one therefore end with the same error, and need no goroutine each.
type clientDeadline struct {
	context.Context //nolint:containedctx // the context that the server has created
	until           time.Time
	timer           *time.Timer
	begun, over     atomic.Bool
	end             func() // ends the context of the request
}

func newClientDeadline(ctx context.Context, d time.Duration) (*clientDeadline, context.Context, context.CancelFunc) {
	c := &clientDeadline{Context: ctx, until: time.Now().Add(d)}
	inner, cancel := context.WithCancel(c) // calls AfterFunc
	c.timer = time.AfterFunc(d, func() {
		c.over.Store(true)
		c.end()
	})
	return c, inner, func() {
		c.timer.Stop()
		cancel()
	}
}

// stop lifts the deadline, because the response begins.
func (c *clientDeadline) stop() {
	if c != nil && !c.begun.Load() {
		c.begun.Store(true)
		c.timer.Stop()
	}
}

// setWaited sets the header Waited, unless the response has already begun.
func (c *clientDeadline) setWaited(ctx context.Context, h http.Header) {
	if c == nil || c.begun.Load() {
		return
	}
	if d := attempts.Of(ctx).Request().WaitedFor(); d > 0 {
		h.Set(Waited, strconv.FormatInt(d.Milliseconds(), 10))
	}
}

// ReadWaited returns how long the server has waited for its downstream dependencies, according to
// the headers of a response. It returns 0 if the header is missing.
func ReadWaited(h http.Header) time.Duration {
	d, _ := httpheader.ReadTime(h[Waited])
	return d
}

// expired reports whether the deadline has passed before the response began.
func (c *clientDeadline) expired() bool { return c != nil && c.over.Load() && !c.begun.Load() }

// Deadline implements context.Context.
func (c *clientDeadline) Deadline() (time.Time, bool) {
	until, ok := c.Context.Deadline()
	if c.begun.Load() || ok && until.Before(c.until) {
		return until, ok
	}
	return c.until, true
}

// Err implements context.Context.
func (c *clientDeadline) Err() error {
	if c.over.Load() {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}

var never = make(chan struct{})

// Done implements context.Context only for package context, which calls AfterFunc only if this
// channel differs from that of the server's context. No other code sees it.
func (c *clientDeadline) Done() <-chan struct{} { return never }

// AfterFunc is the method through which package context propagates the cancellation of a custom
// context.
func (c *clientDeadline) AfterFunc(f func()) (stop func() bool) {
	c.end = f
	return context.AfterFunc(c.Context, f)
}
