package failover

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry"
)

// retryLoop is the state of a call that has left the fast path of doCall. It carries out decisions
// that are made elsewhere: package balancer chooses the endpoint of each attempt, package retry
// applies the budget and the backoff, and package waitqueue releases calls that wait.
type retryLoop struct {
	*endpointTable
	group  *Group
	config *snapshot // the configuration with which the call began
	terms  *attempts.Terms

	step   balancer.Step   // the current attempt; its Do is End once the call has failed
	course balancer.Picker // chooses the endpoints
	call   retry.Call      // decides whether and when to retry
	waiter *waiter         // nil until the call has a reason to wait

	ticket      limits.Ticket // the quotas that the current attempt holds; nil if it needs none
	innerQuotas *innerQuotas  // nil until an attempt has found one exhausted

	lastErr       error         // the failure or refusal of the last attempt
	undivertedErr error         // that of the last attempt that was not a spillover
	refusal       error         // the first refusal since the last retry began, ignoring spillover
	diversion     diversion     // set if the call has spilled over since the last retry began
	failedAt      *target       // the endpoint of the last attempt that was sent and failed
	lastOutcome   model.Outcome // how the breaker has classified the last attempt that was sent
	callEnded     bool          // call has ended, and has recorded why

	// sentErr is the error of the last attempt that was sent and failed, and checkpoint is the
	// state of call just after it. A call that has waited in the queue resumes from there.
	sentErr       error
	checkpoint    retry.Call
	reachedServer int // failed attempts that reached a server
}

// attemptResult is the outcome of one attempt.
type attemptResult[T any] struct {
	target *target
	value  T
	ran    bool // false if the attempt was refused
	err    error
}

// runRetryLoop makes attempts until one succeeds or the call fails. result is the failed attempt
// from the fast path; its err is nil if no attempt has been made yet. If the call fails,
// runRetryLoop returns the value of the last attempt that was sent.
func runRetryLoop[T any](ctx context.Context, l *retryLoop, call *retry.Call, result attemptResult[T], fn attemptFunc[T], hedge hedgeFunc[T]) (lastValue T, _ error) {
	l.call = *call
	defer func() { // also runs if fn panics
		endTicket(l.ticket)
		l.waiter.settle(l.group)
		*call = l.call
	}()

	// During an outage, a new call waits before its first attempt.
	haveResult := result.err != nil
	if !haveResult {
		if err := l.holdNewCall(ctx); err != nil {
			return lastValue, err
		}
	}

	for ; ; haveResult = false {
		// 1. Make the attempt that l.step describes, unless the fast path already has.
		if !haveResult {
			attemptCtx, err := l.prepareAttempt(ctx)
			if err != nil {
				return lastValue, err
			}
			result = sendAttempt(ctx, attemptCtx, l, fn, hedge)
			settleTicket(l.ticket, result.ran, result.err)
		}

		// 2. A success ends the call.
		if result.err == nil {
			return result.value, nil
		}

		// 3. An attempt that was stopped by an inner quota does not count, and is repeated.
		if result.ran && l.noteInnerQuotaFull(result.target, result.err) {
			continue
		}

		// 4. Keep the value for the caller. A rejection inside fn does not replace an earlier one.
		if result.ran && (l.call.Sent() == 0 || !attempts.Rejected(result.err)) {
			lastValue = result.value
		}

		// 5. Choose the next attempt and wait until it is due, or give up.
		if !l.planNextAttempt(ctx, result.target, result.ran, result.err) {
			return lastValue, l.fail(ctx, result.ran)
		}
	}
}

// prepareAttempt waits for what the current attempt needs: a lookup of its endpoint, and its
// quotas. Either may move the attempt to another endpoint. prepareAttempt returns the context for
// the attempt, or the error of the call.
func (l *retryLoop) prepareAttempt(ctx context.Context) (context.Context, error) {
	if l.group.hasLeft(l.targets[l.step.At]) {
		l.reroute()
	}
	if t := l.targets[l.step.At]; l.step.For != balancer.Diverted && (t.placeholder || l.needsLookup(t)) {
		l.awaitLookup(ctx)
	}
	if l.innerQuotas == nil && !l.group.HasQuotas() {
		return ctx, nil
	}
	attemptCtx, err := l.acquireQuotas(ctx)
	if err != nil {
		return nil, l.failForQuota(ctx, err)
	}
	return attemptCtx, nil
}

// sendAttempt makes the current attempt as a spillover, a hedged attempt or a plain one. ctx is the
// context of the call, and attemptCtx the one from prepareAttempt.
func sendAttempt[T any](ctx, attemptCtx context.Context, l *retryLoop, fn attemptFunc[T], hedge hedgeFunc[T]) (r attemptResult[T]) {
	r.target = l.targets[l.step.At]
	switch {
	case l.step.For == balancer.Diverted:
		r.value, r.ran, r.err = divert(attemptCtx, l, r.target, fn)
	case hedge != nil && !l.waiter.hasWaited() && l.call.MayHedge(ctx):
		h := hedge(attemptCtx, l.terms, l.endpointTable, l.step.At, l.call)
		if h.hedged {
			l.course.Hedged(h.hedgeAt, h.at)
		}
		l.call = h.call
		r, l.lastOutcome = attemptResult[T]{l.targets[h.at], h.v, h.ran, h.err}, h.outcome
	default:
		var outcome model.Outcome
		r.value, r.ran, outcome, r.err = attempt(attemptCtx, l.terms, r.target, &l.call, l.options(l.attemptTimeout()), fn)
		if r.ran {
			l.lastOutcome = outcome
		}
	}
	return r
}

// options returns the options for the current attempt.
func (l *retryLoop) options(timeout time.Duration) attemptOptions {
	opts := attemptOptions{timeout: timeout, released: l.waiter.ifReleased()}
	if opts.released == nil && l.group.mayWait(l.terms) {
		opts.ahead = l.group.queue.Load().Ahead()
	}
	return opts
}

// attemptTimeout returns the timeout of the current attempt. The probe of an ejected endpoint gets
// a shorter one, provided that the call can be repeated elsewhere.
func (l *retryLoop) attemptTimeout() time.Duration {
	timeout := l.config.Retry.AttemptTimeout
	if l.step.For == balancer.EjectionProbe && l.terms.MayRepeat() {
		return l.ProbeTimeout(l.endpointTable, l.step.At, timeout)
	}
	return timeout
}

// planNextAttempt records an attempt at t that failed with err, or was refused with err if ran is
// false. If there is to be another attempt, it sets l.step, waits until that attempt is due, and
// returns true.
func (l *retryLoop) planNextAttempt(ctx context.Context, t *target, ran bool, err error) bool {
	// After an active/passive switch, the call moves to the new endpoint without a backoff.
	if l.group.hasLeft(t) && l.followSwitch(ctx, t, ran, err) {
		return true
	}

	// The balancer proposes the next step: send at once, probe, retry, or end.
	if ran {
		l.recordFailure(ctx, t, err)
	} else {
		l.recordRefusal(ctx, t, err)
	}

	// An early probe is sent only if the endpoint's open breaker lets it through.
	if l.step.Do == balancer.Probe {
		l.step.Do = balancer.Send
		if to := l.targets[l.step.At]; !l.expedite(to) && !l.group.probesEarly(to) {
			l.step = l.course.SkipProbe()
		}
	}

	// A retry waits in the queue if it would fail after an ordinary backoff. Otherwise it backs off.
	triedQueue := l.step.Do == balancer.Retry && l.retriesInQueue()
	if triedQueue && l.wait(ctx, ran) {
		return true
	}
	if l.step.Do == balancer.Retry && !(triedQueue && l.waiter.retryIsFutile()) {
		l.backOff(ctx)
	}
	if l.step.Do == balancer.Send {
		return true
	}

	// The call would fail now. It may still wait in the queue, or back off until the cluster
	// closes the shared breaker.
	if !triedQueue && l.wait(ctx, ran) {
		return true
	}
	if !ran && !l.waiter.hasWaited() && l.call.Outlast(ctx, err) {
		l.reroute()
		return true
	}
	return false
}

// recordFailure records an attempt that was sent to t and failed, and sets l.step.
func (l *retryLoop) recordFailure(ctx context.Context, t *target, err error) {
	diverted := l.step.For == balancer.Diverted
	if !attempts.NotSent(err) {
		l.failedAt = t
	}
	l.noteFailure(ctx, t, err)
	l.lastErr = err
	if !diverted {
		l.undivertedErr = err
	}

	f := balancer.Failure{MayResend: l.call.MayDivert(ctx, err), Downstream: attempts.MarkOf(err).Downstream, NeedsToken: l.config.Retry.Budget.Hard()}
	if limit := l.maxAttempts(); limit != 0 && l.reachedServer >= limit { // whatever the errors say
		f.MayResend = false
	}
	f.Unreached = f.MayResend && attempts.Unreached(err)
	l.step = l.course.Failed(&l.Table, l.endpointTable, f)
	switch {
	case l.step.For == balancer.TakeOver:
		l.call.Unreached(err)
	case diverted && l.step.Do == balancer.Retry: // the retry follows from the spillover's error
		l.undivertedErr = err
	}
}

// recordRefusal records an attempt that t has refused, and sets l.step.
func (l *retryLoop) recordRefusal(ctx context.Context, t *target, err error) {
	open, _ := err.(*breaker.OpenError)
	if l.step.For != balancer.Diverted {
		l.undivertedErr, l.lastErr = err, err
		l.noteRejection(ctx, t, err)
		if l.refusal == nil {
			l.refusal = err
		}
	} else if open != nil && open.Spillover > 0 {
		l.noteRejection(ctx, t, err)
	}

	var by balancer.Refusal // zero for an open breaker, whether local or shared
	if open != nil && !(open.Outage && open.Phi == 0) {
		by = balancer.Refusal{By: open.Source, Partial: open.Phi > 0, Retry: open.Retry, Spike: open.Surge}
	}
	l.step = l.course.Refused(&l.Table, l.endpointTable, by)
}

// backOff asks the retry policy and the budget for a retry, and waits for its backoff delay. It
// sets l.step to that retry, or to End if there is none.
func (l *retryLoop) backOff(ctx context.Context) {
	err := l.undivertedErr
	if unreached := l.call.Untaken(); unreached != nil {
		err = unreached
	}
	next := l.course.Next(&l.Table, l.endpointTable)
	to := l.retryRoute(next.At)
	to.Elsewhere, to.Turn = next.Moves, next.Failover
	to.AwaitToken = l.config.defersRetries()
	var watch *recoveryWatch
	if to.AwaitToken && timedOut(err) && !l.config.mayWait(l.terms) { // other calls wait in the queue
		watch = &recoveryWatch{group: l.group, table: l.endpointTable}
		to.AwaitRecovery = watch
	}
	if next.At >= 0 && l.targets[next.At].timedOutWhileSlow(err) {
		to.Mode, to.Off, to.AwaitRecovery = retry.ModeNone, l.targets[next.At].NoRetry(), nil
	}
	if !l.call.Next(ctx, err, to) {
		l.callEnded, l.step = true, balancer.Step{}
		if to.Off == nil { // a breaker may have opened while the retry waited for a token
			to.Off = l.retryRoute(next.At).Off
		}
		if to.Off != nil && next.At >= 0 && (l.waiter == nil || l.waiter.reason == 0) {
			l.noteRejection(ctx, l.targets[next.At], to.Off)
		}
		return
	}
	if watch != nil && watch.outdated {
		l.reroute()
		return
	}
	l.refusal, l.diversion = nil, diversion{}
	l.step = l.course.BeginRetry(&l.Table, l.endpointTable)
}

// reroute chooses the endpoint of the next attempt as for a new call.
func (l *retryLoop) reroute() {
	l.endpointTable, l.step = l.group.pickFirst()
	l.course, l.refusal, l.diversion = balancer.From(l.step), nil, diversion{}
}

// timedOutWhileSlow reports whether err is a timeout at an endpoint whose baseline latency exceeds
// half the caller's timeout. A retry there would add load and probably time out too.
func (t *target) timedOutWhileSlow(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) && t.LimiterState().HighBaseline
}
