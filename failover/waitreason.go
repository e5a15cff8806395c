package failover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// This file decides which failures and rejections are a reason to wait.

// respondingWithin is how recent a success must be for an endpoint whose responses all exceed the
// target latency to count as busy rather than unavailable.
const respondingWithin = 500 * time.Millisecond

// failureReason returns the reason to wait after an attempt was sent to t and failed with err, or 0
// if there is none. An unknown error is no reason, because it may be the application's own, except
// in an active/passive group, where it may lead to a switch.
func (t *target) failureReason(terms *attempts.Terms, err error) waitqueue.Reason {
	mark := attempts.MarkOf(err)
	pushback, _ := attempts.Pushback(err)
	switch {
	case t.Advice().Scripted:
	case err == errUnresolved: // the call has waited for the lookup already
	case mark.Postponed:
		return waitqueue.Dependency
	case mark.Throttled:
		return waitqueue.Throttled
	case pushback < 0 && mark == attempts.Mark{}: // the program marked the error as permanent
	case mark.NoFault || breaker.DefaultClassify(err) != breaker.OutcomeFailure:
	case attempts.Unreached(err):
		return waitqueue.Unavailable
	case timedOut(err):
		switch {
		case terms.LongPoll:
		case t.timedOutWhileSlow(err):
			return waitqueue.Limited
		case t.unresponsive(terms):
			return waitqueue.Unavailable
		case t.clusterSeesOverload():
			return waitqueue.Limited
		}
	case mark.Unavailable || attempts.Broke(err), t.group.switcher != nil && pushback == 0:
		return waitqueue.Unavailable
	}
	if pushback > 0 {
		return waitqueue.Throttled
	}
	return 0
}

// isServerResponse reports whether an error that is neutral for the breaker is the server's
// response to the request, such as "not found". Like a success, it shows the queue that the server
// works.
func isServerResponse(err error) bool {
	mark := attempts.MarkOf(err)
	pushback, _ := attempts.Pushback(err)
	return !mark.NoFault && !mark.Throttled && !mark.Unavailable && mark.LostConnAt == 0 && pushback <= 0 && !errors.Is(err, context.Canceled) &&
		!timedOut(err) && !attempts.Rejected(err) && !attempts.Unreached(err) && !attempts.Broke(err)
}

// clusterSeesOverload reports whether the cluster restricts calls to t, or has just done so.
func (t *target) clusterSeesOverload() bool {
	a := t.Advice()
	return a.Coordinated() && a.Degraded()
}

// timedOut reports whether an attempt has timed out, here or at a proxy.
func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || attempts.IsGatewayTimeout(err)
}

// unresponsive reports whether nothing has succeeded at t for half of the timeout of an attempt.
// Otherwise a timeout only shows that one request takes long, or that the endpoint is busy.
func (t *target) unresponsive(terms *attempts.Terms) bool {
	timeout := terms.AttemptTimeout(t.group.current().Retry.AttemptTimeout)
	if timeout <= 0 {
		timeout = coord.DefaultAttemptTimeout
	}
	return !t.Responses.SucceededWithin(timeout/2, clock.Now())
}

// rejectionReason returns the reason to wait after t has rejected an attempt, or 0 if there is
// none.
func (t *target) rejectionReason(err error) waitqueue.Reason {
	e, ok := err.(*breaker.OpenError)
	switch {
	case !ok || e.Source == breaker.SourceOperator || t.Advice().Scripted:
		return 0
	case e.Outage:
	case e.Spillover > 0:
		return waitqueue.Limited
	case e.Surge:
		return waitqueue.Spike
	case e.Source == breaker.SourceCluster && !e.Evidence.Stalled(), e.Window > 0 && (!t.Unresponsive() || t.Responses.SucceededWithin(respondingWithin, clock.Now())):
		return waitqueue.Limited
	}
	return waitqueue.Unavailable
}

// awaited reports whether Config.Await applies to an attempt at t that failed or was rejected with
// err. A rejection does not say why the breaker opened, so the outcome of the latest attempt
// decides.
func (t *target) awaited(err error) bool {
	if t.group.current().Await <= 0 {
		return false
	}
	if e, rejected := err.(*breaker.OpenError); rejected {
		if e.Outage { // this process may not have made an attempt yet
			return e.Phi == 0 && (t.Unreached() || t.Streak.Clean())
		}
		return e.Source == breaker.SourceLocal && e.Phi == 0 && !e.Surge && t.Unreached()
	}
	return attempts.Unreached(err)
}

// untimedWait returns how long a call without any timeout may wait after t has rejected it with
// err. Without this library such a call would get its response from a slow server in the end, so
// it waits whatever the retry settings are. The result is 0 for other calls and other rejections.
func (t *target) untimedWait(ctx context.Context, terms *attempts.Terms, err error) time.Duration {
	c := t.group.current()
	e, ok := err.(*breaker.OpenError)
	if !ok || terms.AttemptTimeout(c.Retry.AttemptTimeout) > 0 || c.Await < 0 || c.Queue.MaxWait < 0 || terms.Sheddable() || !t.rejectedForLatency(e) {
		return 0
	}
	if _, limited := ctx.Deadline(); limited {
		return 0
	}
	return min(c.maxWait(), t.ExpectedHang())
}

// rejectedForLatency reports whether t rejected a call because it is slow or unresponsive.
func (t *target) rejectedForLatency(e *breaker.OpenError) bool {
	switch {
	case e.Source == breaker.SourceOperator, e.Surge:
		return false
	case e.Source == breaker.SourceCluster:
		return e.Evidence.Late()
	}
	return e.Window > 0 || t.Unresponsive()
}

// mayWait reports whether calls with the given terms may wait for any reason.
func (g *Group) mayWait(terms *attempts.Terms) bool { return g.current().mayWait(terms) }

func (c *snapshot) mayWait(terms *attempts.Terms) bool {
	return c.waits.enabled && !terms.FailFast && !terms.Sheddable() && (terms.Attempts == 0 || c.Queue.MaxWait > 0)
}

// mayWaitAfter reports whether a call that t has rejected with err may wait in the queue.
func (t *target) mayWaitAfter(ctx context.Context, terms *attempts.Terms, err error) bool {
	return t.group.mayWait(terms) || !terms.FailFast && (t.awaited(err) || t.untimedWait(ctx, terms, err) > 0)
}

// noteFailure updates the call's reason to wait after an attempt was sent to t and failed with err.
func (l *retryLoop) noteFailure(ctx context.Context, t *target, err error) {
	g := l.group
	l.checkpoint, l.sentErr = l.call, err
	if !attempts.Unreached(err) {
		l.reachedServer++
	}
	reason, awaited := waitqueue.Reason(0), t.awaited(err)
	switch {
	case awaited:
		reason = waitqueue.Unavailable
	case g.current().waits.enabled && !errors.Is(ctx.Err(), context.Canceled):
		reason = t.failureReason(l.terms, err)
	}
	if reason == 0 && l.waiter == nil {
		return
	}
	w := l.ensureWaiter()
	wasProbe := w.released && w.reason == waitqueue.Unavailable
	w.released, w.untimed, w.Diagnosis = false, 0, waitqueue.Diagnosis{}
	w.reason, w.at, w.awaited, w.late = reason, t, awaited, reason == waitqueue.Limited
	if reason == 0 && wasProbe && breaker.DefaultClassify(err) == breaker.OutcomeFailure && !t.Accepts() {
		w.reason = waitqueue.Unavailable // an unknown error that has opened the breaker again
	}
	if w.reason != 0 {
		pushback, _ := l.pushbackDelay()
		// A timeout may come from a stale connection in a pool. New calls must then go on, because each
		// of them uses up one such connection.
		conclusive := !timedOut(err) || attempts.MarkOf(err).Stalled || attempts.Unreached(err)
		w.Diagnosis = g.waitQueue().Failed(&w.Call, waitqueue.Failure{
			Reason: w.reason, TimedOut: timedOut(err), Everywhere: conclusive && !l.anyHealthy(), Pause: pushback, Median: t.Latency.Value(),
		})
	}
	if w.backoffs++; w.Blameless && !attempts.Unreached(err) {
		w.excused++
	}
}

// noteRejection updates the call's reason to wait after t has rejected an attempt. If several
// endpoints reject a call, one that is only busy takes precedence, because it will be the first to
// accept the call.
func (l *retryLoop) noteRejection(ctx context.Context, t *target, err error) {
	if l.waiter == nil && !t.mayWaitAfter(ctx, l.terms, err) {
		return
	}
	w := l.ensureWaiter()
	if reason := t.rejectionReason(err); l.refusal == nil || w.reason == 0 || reason == waitqueue.Limited {
		e, _ := err.(*breaker.OpenError)
		// A probe may have just reached the endpoint, and be about to close the breaker.
		closing := w.awaited && reason == waitqueue.Unavailable && t.Accepts()
		w.gated = e != nil && e.Outage
		w.reason, w.at, w.awaited, w.late = reason, t, closing || t.awaited(err), e != nil && e.Window > 0
	}
	if l.sentErr == nil {
		w.untimed = max(w.untimed, t.untimedWait(ctx, l.terms, err))
	}
}

// anyHealthy reports whether the latest attempts at any endpoint have succeeded.
func (r *endpointTable) anyHealthy() bool {
	return slices.ContainsFunc(r.targets, func(t *target) bool { return !t.disabled && t.Clean() })
}

// retriesInQueue reports whether the retry of a failed attempt should wait in the queue, because
// one after the usual backoff would fail too.
func (l *retryLoop) retriesInQueue() bool {
	w := l.waiter
	if w == nil || w.reason == 0 {
		return false
	}
	if w.awaited || w.reason == waitqueue.Dependency {
		return true
	}
	if pushback, _ := l.pushbackDelay(); len(l.targets) == 1 && (pushback > 0 || w.at.Unresponsive() || w.reason == waitqueue.Limited) {
		return true
	}
	return w.Saturated || w.Outage && (!l.anyHealthy() || l.reachedServer >= len(l.targets))
}

// retryIsFutile reports whether a call that could not wait should not get its usual retry either,
// because the server is saturated or the outage has proved to be a long one.
func (w *waiter) retryIsFutile() bool {
	return w.outcome != 0 && w.Saturated || w.outcome == waitqueue.Declined && w.Blameless
}
