package failover

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/lifetime"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
	"github.com/murmuration-go/murmuration/retry"
)

// This file runs an attempt whose function reads a streamed response.

// sentAttempt has what a stream needs to record the outcome of its attempt.
type sentAttempt struct {
	terms    *attempts.Terms
	count    call.Count
	released *waitqueue.Call // nil unless the wait queue has released the call for this attempt
	timeout  time.Duration
}

// streamAttempt is the rest of attempt for a function that reports when its response begins; see
// retry.WithStream. As in the transports, the attempt succeeds at that moment, and a later error is
// passed to Group.Report.
func streamAttempt[T any](ctx, attemptCtx context.Context, t *target, at *health.Attempt, sent sentAttempt, diverted *diversion, fn attemptFunc[T], r *attemptResult) (v T) {
	defer at.Abandon() // in case fn panics
	var open *upstream.Open
	defer func() { open.End() }()
	success := *r // r must stay on the stack.
	responded := func() {
		open = t.inFlight.Open()
		t.endAttempt(ctx, sent.terms, at, &sent.count, sent.released, &success)
		if ticket := acquire.TicketOf(ctx); ticket != nil {
			ticket.Answered(nil, false) // The rest of the response is not its latency.
		}
	}
	begun, err := lifetime.RunStream(ctx, attemptCtx, sent.terms.Stream, responded, func(ctx context.Context) (err error) {
		v, err = runWithHooks(ctx, t, &sent.count, diverted, fn)
		return err
	})
	if !begun {
		if err != nil {
			t.classify(ctx, at, sent.timeout, err, r)
		}
		t.endAttempt(ctx, sent.terms, at, &sent.count, sent.released, r)
		return v
	}
	*r = success
	if err != nil {
		t.reportBrokenStream(ctx, err)
		broken := &retry.Error{Attempts: sent.count.Number(), Err: err, Endpoint: t.Name}
		call.SetEnding(broken, call.Ending{Service: t.group.service, Reason: call.ErrResponseBegun})
		r.Later = retry.Permanent(broken)
	}
	return v
}

// reportBrokenStream records that a response has ended with err. ctx is the context of its call.
func (t *target) reportBrokenStream(ctx context.Context, err error) {
	g := t.group
	request := attempts.Of(ctx).Request()
	if ctx.Err() != nil {
		request.ReadInterrupted(ctx, g.service)
		if errors.Is(ctx.Err(), context.DeadlineExceeded) { // The call has failed, but the endpoint need not be at fault.
			g.Report(t.Name, attempts.Mark{NoFault: true, Expired: true}.On(err))
		}
		return
	}
	g.Report(t.Name, err)
	if !attempts.IsNeutral(err) {
		request.ResponseBroke(g.service, "")
	}
}
