package failovergrpc

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	callcore "github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/retry"
)

// CallInfo returns a call option that stores the summary of a call in info, whether the call succeeds or
// fails. For a stream, info is set once opening it has failed, or RecvMsg has returned an error, io.EOF
// or the only response. If the group has failed or rejected the call, errors.As also finds the summary in
// its error, and info.Err is the group's error, which the call's status wraps.
func CallInfo(info *retry.CallInfo) grpc.CallOption { return callInfoOption{info: info} }

type callInfoOption struct {
	grpc.EmptyCallOption
	info *retry.CallInfo
}

// isInherited reports whether the option belongs to an enclosing call, whose attempt passes through another group.
func (o callInfoOption) isInherited(ctx context.Context) bool {
	outer, ok := ctx.Value(attemptKey{}).(*attempt)
	return ok && outer.call.summary.into == o.info
}

// summary collects what the option CallInfo reports. A call with WaitForReady may pass through its group
// several times, so it counts its own attempts and time.
type summary struct {
	into     *retry.CallInfo // nil without the option
	began    time.Duration
	waited   inspect.QueueWait // before a successful attempt
	attempts int32             // It is used atomically, and is no atomic.Int32 because a new call is copied.
}

// start prepares the summary if the options ask for one.
func (s *summary) start(ctx context.Context, opts []grpc.CallOption) {
	for _, o := range opts {
		if o, ok := o.(callInfoOption); ok && !o.isInherited(ctx) {
			s.into = o.info
			s.began = clock.Now()
		}
	}
}

func (s *summary) countAttempt() {
	if s.into != nil {
		atomic.AddInt32(&s.attempts, 1)
	}
}

// Succeeded implements access.Observer.
func (a *attempt) Succeeded(info retry.CallInfo) { a.call.summary.waited = info.Waited }

// summarize stores the summary of a call that has ended with err. a is its last attempt, or nil.
func (c *call) summarize(a *attempt, err error) {
	s := &c.summary
	if s.into == nil {
		return
	}
	*s.into = retry.CallInfo{Waited: s.waited, Err: err}
	fromGroup := err != nil && errors.As(err, s.into)
	info := s.into
	info.Service = c.group.Service()
	info.Attempts = int(atomic.LoadInt32(&s.attempts))
	info.Took = clock.Now() - s.began
	if a != nil {
		info.Endpoint = publicname.Of(info.Service, a.endpoint)
	}
	switch {
	case err == nil:
	case c.connectErr != nil: // It has waited for a connection after it had left the group.
		info.Stop = cmp.Or(c.ctx.Err(), errClosed)
	case fromGroup:
	case a == nil:
		info.Stop = err
	default:
		info.Stop = callcore.ErrResponseBegun
	}
}

// summarize is call.summarize for a stream that has ended. It waits for the end of the loop, which knows
// how long the call has waited.
func (s *stream) summarize(err error) {
	if s.summary.into == nil {
		return
	}
	for {
		s.mu.Lock()
		done, changed := s.done, s.changed
		s.mu.Unlock()
		if done {
			break
		}
		<-changed
	}
	s.call.summarize(s.latest().last(), err)
}
