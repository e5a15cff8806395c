package failover

import (
	"context"
	"errors"
	"fmt"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry"
)

// This file builds the error of a failed call, and reports the failure to hooks and to the
// incoming request for which the call was made.

// fail ends a call that makes no further attempt, and returns its error. ran is false if its last
// attempt was refused.
func (l *retryLoop) fail(ctx context.Context, ran bool) error {
	l.postpone()
	err := l.finalError(ctx, ran)
	l.group.reportDownstreamFailure(ctx, l.terms, l.lastErr)
	return err
}

// finalError returns the error of a failed call. ran is false if its last attempt was refused.
func (l *retryLoop) finalError(ctx context.Context, ran bool) error {
	diverted := l.diversion.from != nil
	err := l.refusal
	if ran || diverted {
		err = l.lastErr
	} else if l.sentErr == nil && l.call.Sent() == 0 {
		err = l.waiter.annotate(err)
		l.group.reportRefusedCall(ctx, l.terms, err)
		return err
	}

	if !l.callEnded && !ran && !diverted && l.sentErr != nil && l.call.Sent() == l.checkpoint.Sent() {
		l.call.Failed(ctx, l.sentErr) // only refusals or a wait have followed that attempt
	}
	if !l.callEnded && err != nil {
		l.call.Failed(ctx, err)
	}
	if l.failedAt != nil && l.failedAt.timedOutWhileSlow(l.lastErr) || l.waiter.hasWaited() && timedOut(l.sentErr) {
		l.terms.Request().Discourage() // a retry of the incoming request would time out too
	}

	err = l.call.Err()
	if l.call.Sent() > 0 {
		return l.waiter.annotate(l.addDetails(err))
	}
	if h := l.group.current().Hooks.Refused; h != nil && diverted {
		h(ctx, l.group.service, err)
	}
	return err
}

// addDetails adds to a *retry.Error what package retry does not know: the endpoint, why retries
// are off, the reason for a spillover, and a failure of endpoint discovery.
func (l *retryLoop) addDetails(err error) error {
	if e, ok := err.(*retry.Error); ok {
		if l.failedAt != nil {
			e.Endpoint = l.failedAt.Name
			explainRetriesOff(e, l.failedAt)
		}
		if l.diversion.from != nil {
			addStopReason(e, l.diversion.reason(l.group))
		}
		l.group.addLookupError(e)
	}
	return err
}

// explainRetriesOff adds the refusal of t's breaker, which has the source and the evidence, to a
// call that ended only with retry.ErrRetriesOff. That happens if the shared breaker is open at the
// end of a backoff.
func explainRetriesOff(e *retry.Error, t *target) {
	if _, explained := errors.AsType[*breaker.OpenError](e.Stop); explained || !errors.Is(e.Stop, retry.ErrRetriesOff) {
		return
	}
	if refusal := t.retryRefusal(); refusal != nil {
		addStopReason(e, refusal)
	}
}

// addStopReason adds a reason to those for which a call made no further attempt.
func addStopReason(e *retry.Error, reason error) {
	if e.Stop == nil {
		e.Stop = reason
	} else {
		e.Stop = fmt.Errorf("%w; %w", e.Stop, reason)
	}
}

// reportRefusedCall reports a call that was refused before anything was sent. If the refusal is the
// cluster's verdict, other replicas would refuse it too, so the incoming request should not be
// retried.
func (g *Group) reportRefusedCall(ctx context.Context, terms *attempts.Terms, refusal error) {
	if r := terms.Request(); r != nil {
		if e, ok := refusal.(*breaker.OpenError); ok && e.ByVerdict() {
			r.Discourage()
		}
	}
	if h := g.current().Hooks.Refused; h != nil {
		h(ctx, g.service, refusal)
	}
}

// reportDownstreamFailure records on the incoming request, if there is one, that a call to this
// service has finally failed. lastErr is the error of the call's last attempt.
func (g *Group) reportDownstreamFailure(ctx context.Context, terms *attempts.Terms, lastErr error) {
	if r := terms.Request(); r != nil && ctx.Err() == nil && isServiceFailure(lastErr) {
		r.CallFailed(g.service)
	}
}

// isServiceFailure reports whether err is the fault of the service or its dependencies, as opposed
// to the caller's.
func isServiceFailure(err error) bool {
	if m := attempts.MarkOf(err); m.NoFault {
		return m.Downstream
	}
	return breaker.DefaultClassify(err) == breaker.OutcomeFailure || errors.Is(err, breaker.ErrOpen)
}
