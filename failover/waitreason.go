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

// respondingWithin is how recent a success must be for an endpoint whose responses are all late to count
// as busy rather than unavailable.
const respondingWithin = 500 * time.Millisecond

// failureReason returns why an attempt that was sent to t and failed with err is a reason to wait,
// or 0 if it is none. An unknown error is none, because it may be the application's own. In an
// active/passive group it is one, because it may lead to a switch.
func (t *target) failureReason(terms *attempts.Terms, err error) waitqueue.Reason {
	mark := attempts.MarkOf(err)
	pause, _ := attempts.Pushback(err)
	switch {
	case t.Advice().Scripted:
	case err == errUnresolved: // the call has waited for the lookup already
	case mark.Postponed:
		return waitqueue.Dependency
	case mark.Throttled:
		return waitqueue.Throttled
	case pause < 0 && mark == attempts.Mark{}: // the program has called it permanent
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
	case mark.Unavailable || attempts.Broke(err), t.group.switcher != nil && pause == 0:
		return waitqueue.Unavailable
	}
	if pause > 0 {
		return waitqueue.Throttled
	}
	return 0
}

// isServerResponse reports whether an error that the breaker finds neutral is the server's answer to the request,
// such as that a row does not exist. To the queue it shows a working server, as a success does.
func isServerResponse(err error) bool {
	mark := attempts.MarkOf(err)
	pause, _ := attempts.Pushback(err)
	return !mark.NoFault && !mark.Throttled && !mark.Unavailable && mark.Lost == 0 && pause <= 0 && !errors.Is(err, context.Canceled) &&
		!timedOut(err) && !attempts.Rejected(err) && !attempts.Unreached(err) && !attempts.Broke(err)
}

// clusterSeesOverload reports whether the cluster restricts calls to t, or has just done so.
func (t *target) clusterSeesOverload() bool {
	a := t.Advice()
	return a.Coordinated() && a.Troubled()
}

// timedOut reports whether an attempt has timed out, here or at a proxy.
func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || attempts.CutOff(err)
}

// unresponsive reports whether nothing has succeeded at t for half of the timeout of an attempt.
// Otherwise a timeout only shows that one request takes long, or that the endpoint is busy.
func (t *target) unresponsive(terms *attempts.Terms) bool {
	timeout := terms.Limit(t.group.current().Retry.AttemptTimeout)
	if timeout <= 0 {
		timeout = coord.DefaultAttemptTimeout
	}
	return !t.GivenUp.AnsweredWithin(timeout/2, clock.Now())
}

// rejectionReason returns why the rejection of an attempt at t is a reason to wait, or 0 if it is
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
	case e.Source == breaker.SourceCluster && !e.Evidence.Stalled(), e.Window > 0 && (!t.Silent() || t.GivenUp.AnsweredWithin(respondingWithin, clock.Now())):
		return waitqueue.Limited
	}
	return waitqueue.Unavailable
}

// awaited reports whether Config.Await applies to an attempt at t that has failed or was rejected
// with err. A rejection does not say why the breaker has opened, so the latest attempt tells.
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
	if !ok || terms.Limit(c.Retry.AttemptTimeout) > 0 || c.Await < 0 || c.Queue.MaxWait < 0 || terms.Sheddable() || !t.rejectedForLatency(e) {
		return 0
	}
	if _, limited := ctx.Deadline(); limited {
		return 0
	}
	return min(c.maxWait(), t.Hangs())
}

// rejectedForLatency reports whether t has rejected a call because responses are late or missing.
func (t *target) rejectedForLatency(e *breaker.OpenError) bool {
	switch {
	case e.Source == breaker.SourceOperator, e.Surge:
		return false
	case e.Source == breaker.SourceCluster:
		return e.Evidence.Late()
	}
	return e.Window > 0 || t.Silent()
}

// mayWait reports whether the calls of a context may wait for any reason.
func (g *Group) mayWait(terms *attempts.Terms) bool { return g.current().mayWait(terms) }

func (c *snapshot) mayWait(terms *attempts.Terms) bool {
	return c.waits.enabled && !terms.FailFast && !terms.Sheddable() && (terms.Attempts == 0 || c.Queue.MaxWait > 0)
}

// mayWaitAfter reports whether a call that t has rejected with err needs to ask the queue.
func (t *target) mayWaitAfter(ctx context.Context, terms *attempts.Terms, err error) bool {
	return t.group.mayWait(terms) || !terms.FailFast && (t.awaited(err) || t.untimedWait(ctx, terms, err) > 0)
}

// noteFailure records what an attempt that was sent to t and failed with err means for waiting.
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
	k := l.ensureWaiter()
	wasProbe := k.released && k.reason == waitqueue.Unavailable
	k.released, k.untimed, k.Diagnosis = false, 0, waitqueue.Diagnosis{}
	k.reason, k.at, k.awaited, k.late = reason, t, awaited, reason == waitqueue.Limited
	if reason == 0 && wasProbe && breaker.DefaultClassify(err) == breaker.OutcomeFailure && !t.Accepts() {
		k.reason = waitqueue.Unavailable // an unknown error that has opened the breaker again
	}
	if k.reason != 0 {
		pause, _ := l.pushbackDelay()
		// A timeout may come from a stale connection in a pool. New calls must then go on, because each
		// of them uses up one such connection.
		conclusive := !timedOut(err) || attempts.MarkOf(err).Stalled || attempts.Unreached(err)
		k.Diagnosis = g.waitQueue().Failed(&k.Call, waitqueue.Failure{
			Reason: k.reason, TimedOut: timedOut(err), Everywhere: conclusive && !l.anyHealthy(), Pause: pause, Median: t.Latency.Value(),
		})
	}
	if k.backoffs++; k.Blameless && !attempts.Unreached(err) {
		k.excused++
	}
}

// noteRejection records what the rejection of an attempt at t means for waiting. If several
// endpoints reject a call, the one that is only busy counts, because it will be the first to take it.
func (l *retryLoop) noteRejection(ctx context.Context, t *target, err error) {
	if l.waiter == nil && !t.mayWaitAfter(ctx, l.terms, err) {
		return
	}
	k := l.ensureWaiter()
	if reason := t.rejectionReason(err); l.refusal == nil || k.reason == 0 || reason == waitqueue.Limited {
		e, _ := err.(*breaker.OpenError)
		// A probe may have just reached the endpoint, and be about to close the breaker.
		closing := k.awaited && reason == waitqueue.Unavailable && t.Accepts()
		k.gated = e != nil && e.Outage
		k.reason, k.at, k.awaited, k.late = reason, t, closing || t.awaited(err), e != nil && e.Window > 0
	}
	if l.sentErr == nil {
		k.untimed = max(k.untimed, t.untimedWait(ctx, l.terms, err))
	}
}

// anyHealthy reports whether the latest attempts at any endpoint have succeeded.
func (r *endpointTable) anyHealthy() bool {
	return slices.ContainsFunc(r.targets, func(t *target) bool { return !t.off && t.Clean() })
}

// retriesInQueue reports whether the retry of a failed attempt should wait in the queue, because one
// after the usual backoff would fail too.
func (l *retryLoop) retriesInQueue() bool {
	k := l.waiter
	if k == nil || k.reason == 0 {
		return false
	}
	if k.awaited || k.reason == waitqueue.Dependency {
		return true
	}
	if pause, _ := l.pushbackDelay(); len(l.targets) == 1 && (pause > 0 || k.at.Silent() || k.reason == waitqueue.Limited) {
		return true
	}
	return k.Saturated || k.Outage && (!l.anyHealthy() || l.reachedServer >= len(l.targets))
}

// retryIsFutile reports whether a call that could not wait should not get its usual retry either: the
// server is full, or the queue has found the outage to be a long one.
func (k *waiter) retryIsFutile() bool {
	return k.outcome != 0 && k.Saturated || k.outcome == waitqueue.Declined && k.Blameless
}
