package failovergrpc

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/lifetime"
)

// A client with a grpc.ClientConn of its own may take a DEADLINE_EXCEEDED before its caller's deadline
// for the end of its own attempt, and send the call again, as etcd's does. So the AttemptTimeout of a
// write of such a client holds only until the request is sent. After that it would allow the group no
// retry anyway. The call then waits as long as its caller allows, as it does with a plain client.

// isClientWrite reports whether the call is not repeatable, and comes from such a client.
func (u *unaryCall) isClientWrite() bool { return u.client != nil && !u.MayRepeat() }

// liftTimeout returns the context for an attempt. If cancel is not nil, that context lacks the timeout
// of loop, which watchTimeout must apply.
func (u *unaryCall) liftTimeout(loop context.Context) (_ context.Context, cancel context.CancelCauseFunc) {
	if timeout, _ := attempts.Of(loop).EnclosingAttempt(); timeout == 0 && u.clock == nil {
		return loop, nil // This check spares most calls the others.
	}
	if !u.isClientWrite() {
		return loop, nil
	}
	detached := lifetime.Detach(u.ctx, loop)
	if detached == nil {
		return loop, nil
	}
	return context.WithCancelCause(detached)
}

// watchTimeout applies the timeout of loop to an attempt whose context ctx comes from liftTimeout.
func (u *unaryCall) watchTimeout(loop, ctx context.Context, a *attempt, cancel context.CancelCauseFunc) lifetime.Alarm {
	if !isReady(u.client) { // As for streams, the wrapper would only cost a healthy call a goroutine.
		a.Context = lifetime.ExposeTimeout(a.Context, ctx)
	}
	return lifetime.AtTimeout(u.ctx, loop, func() {
		switch {
		case u.ctx.Err() != nil: // The attempt ends by itself, with the caller's error.
		case a.outlastsTimeout():
			a.reportTimeout()
		default:
			cancel(attempts.ErrTimeout)
			a.seen.Or(seenTimeout)
		}
	})
}

// Deadline implements context.Context. It is in the past once watchTimeout has ended the attempt. After
// slow credentials gRPC checks only the deadline, and would still send the request of a cancelled call.
func (a *attempt) Deadline() (time.Time, bool) {
	if a.saw(seenTimeout) {
		return time.Now(), true
	}
	return a.Context.Deadline()
}

// outlastsTimeout reports whether an attempt in flight goes on after its timeout.
func (a *attempt) outlastsTimeout() bool {
	return a.saw(seenOpened|seenAuthorized) && !a.retriesTimeout()
}

// sendWatch shows when an attempt is about to be sent on a connection without a statsHandler. gRPC asks
// the credentials of a call last, when it has a connection and the credentials of that.
type sendWatch struct {
	attempt *attempt
	own     credentials.PerRPCCredentials // those of the call; may be nil
}

// withSendWatch adds a sendWatch to the options of an attempt.
func (a *attempt) withSendWatch(opts []grpc.CallOption) []grpc.CallOption {
	w := &sendWatch{attempt: a}
	for _, o := range opts {
		if c, ok := o.(grpc.PerRPCCredsCallOption); ok {
			w.own = c.Creds
		}
	}
	return append(opts, grpc.PerRPCCredentials(w))
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (w *sendWatch) RequireTransportSecurity() bool {
	return w.own != nil && w.own.RequireTransportSecurity()
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (w *sendWatch) GetRequestMetadata(ctx context.Context, uri ...string) (md map[string]string, err error) {
	if w.own != nil {
		md, err = w.own.GetRequestMetadata(ctx, uri...)
	}
	w.attempt.seen.Or(seenAuthorized)
	return md, err
}

// retriesTimeout reports whether an interceptor's mark or a retryPolicy allows a retry after a timeout.
func (a *attempt) retriesTimeout() bool {
	listed, _ := a.retryPolicy()
	return a.mayRepeat() || listed[codes.DeadlineExceeded]
}

// reportTimeout counts the timeout of an attempt that goes on. Otherwise calls would keep going to an
// endpoint or a connection that hangs, until the first of them has reached its deadline.
func (a *attempt) reportTimeout() {
	if attempts.Of(a.call.ctx).LongPoll {
		return
	}
	if a.call.owner != nil && a.link.mayExplainTimeout(a) {
		a.link.markUnresponsive()
	}
	e := newStatusError(a.call.method, a.endpoint, codes.DeadlineExceeded, attempts.ErrTimeout.Error())
	e.err, e.ctx = statusTextError{e.status, attempts.ErrTimeout}, context.DeadlineExceeded
	a.group.Report(a.endpoint, attempts.Mark{Resumable: true}.On(e))
}

// withholdTimeout keeps DEADLINE_EXCEEDED from a client whose write was sent and yet was ended by its
// timeout. That happens if the request leaves at that very moment, or unnoticed by outlastsTimeout. It
// waits for the call's deadline. A call without one would never end, so its code becomes UNKNOWN.
func (u *unaryCall) withholdTimeout(a *attempt, err error) error {
	if a == nil || !u.isClientWrite() {
		return err
	}
	if !errors.Is(err, attempts.ErrTimeout) || a.unsent() || a.retriesTimeout() {
		return err
	}
	deadline, limited := attempts.Deadline(u.ctx)
	if !limited {
		unknown := status.New(codes.Unknown, "failovergrpc: the attempt has timed out, and the call may have run")
		return &StatusError{Method: u.method, Endpoint: a.endpoint, status: unknown, err: statusTextError{unknown, err}}
	}
	select {
	case <-u.ctx.Done():
	case <-attempts.Of(u.ctx).End():
	case <-time.After(time.Until(deadline)):
		hasEnded(u.ctx) // The client must find its context ended too.
	}
	return err
}
