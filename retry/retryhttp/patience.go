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

// patience ends the context of a request after the time for which its client waits, unless the answer has begun: a
// client that reads an answer reads on.
//
// The context of the request is derived from it, and is one of package context's own. So those that are derived from
// that in turn end with the same error, and need no goroutine each.
type patience struct {
	context.Context //nolint:containedctx // the one that the server has made
	until           time.Time
	timer           *time.Timer
	begun, over     atomic.Bool
	end             func() // ends the context of the request
}

func newPatience(ctx context.Context, d time.Duration) (*patience, context.Context, context.CancelFunc) {
	p := &patience{Context: ctx, until: time.Now().Add(d)}
	inner, cancel := context.WithCancel(p) // calls AfterFunc
	p.timer = time.AfterFunc(d, func() {
		p.over.Store(true)
		p.end()
	})
	return p, inner, func() {
		p.timer.Stop()
		cancel()
	}
}

// answers notes that the answer begins.
func (p *patience) answers() {
	if p != nil && !p.begun.Load() {
		p.begun.Store(true)
		p.timer.Stop()
	}
}

// tell puts into the headers of an answer that has not begun for how long the server has waited for others.
func (p *patience) tell(ctx context.Context, h http.Header) {
	if p == nil || p.begun.Load() {
		return
	}
	if d := attempts.Of(ctx).Request().WaitedFor(); d > 0 {
		h.Set(Waited, strconv.FormatInt(d.Milliseconds(), 10))
	}
}

// ReadWaited returns for how long the headers of a response say that the server has waited for services that it calls. It
// returns 0 if they say nothing.
func ReadWaited(h http.Header) time.Duration {
	d, _ := httpheader.ReadTime(h[Waited])
	return d
}

// ranOut reports whether the time has ended without an answer.
func (p *patience) ranOut() bool { return p != nil && p.over.Load() && !p.begun.Load() }

// Deadline implements context.Context.
func (p *patience) Deadline() (time.Time, bool) {
	until, ok := p.Context.Deadline()
	if p.begun.Load() || ok && until.Before(p.until) {
		return until, ok
	}
	return p.until, true
}

// Err implements context.Context.
func (p *patience) Err() error {
	if p.over.Load() {
		return context.DeadlineExceeded
	}
	return p.Context.Err()
}

var never = make(chan struct{})

// Done implements context.Context for package context, which calls AfterFunc only if there is a channel other than
// that of the server's context. Nobody else sees it.
func (p *patience) Done() <-chan struct{} { return never }

// AfterFunc is the method by which package context lets a context end with one of a type that it does not know.
func (p *patience) AfterFunc(f func()) (stop func() bool) {
	p.end = f
	return context.AfterFunc(p.Context, f)
}
