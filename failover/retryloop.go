package failover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry"
)

// retryLoop is the state of a call that needs more than one plain attempt: where it has been, and what came of that. Package route decides
// where it goes, and package retry whether it may.
//
//	clear ──> an attempt ──> success
//	  ↑           │
//	  └── next <──┘──> the call's error
type retryLoop struct {
	*endpointTable
	group       *Group
	config      *snapshot // the configuration with which the call began
	terms       *attempts.Terms
	step        balancer.Step   // the present attempt; its Do is End once the call has failed
	course      balancer.Course // where it goes
	call        retry.Call      // whether it may
	waiter      *waiter         // nil until the call has a reason to wait
	ticket      limits.Ticket   // what the present attempt has taken from quotas; nil if it needs none
	innerQuotas *innerQuotas    // nil until an attempt has found no room below the group

	refusal       error     // the first refusal since the last attempt that was sent, but for diverted ones
	undivertedErr error     // with which the last attempt ended that was not diverted
	lastErr       error     // with which the last attempt ended
	diversion     diversion // of the last attempt
	failedAt      *target   // of the last attempt that was sent and failed
	failures      uint64    // attempts that were sent and have failed
	callEnded     bool      // retry.Call has ended, and knows why
	firstRefused  bool      // a first attempt was refused, and there has been none since

	// The last attempt that was sent and failed, and the state of the call just after it. A call
	// that has waited goes on from there.
	sentErr       error
	checkpoint    retry.Call
	reachedServer int // failed attempts that have reached a server
}

// runRetryLoop makes one attempt after the other, for as long as the way of a call goes on. got, ran and err are what has come of its first
// attempt; err is nil if that is still to be made.
func runRetryLoop[T any](ctx context.Context, l *retryLoop, call *retry.Call, got T, ran bool, err error, fn func(context.Context, *Endpoint) (T, error), hedge hedgeFunc[T]) (v T, _ error) {
	l.call = *call
	defer func() { // also if fn panics
		endTicket(l.ticket)
		l.waiter.settle(l.group)
		*call = l.call
	}()
	if err == nil {
		if err := l.holdNewCall(ctx); err != nil {
			return v, err
		}
	}
	for t := l.targets[l.step.At]; ; {
		if err != nil && !(ran && l.noteInnerQuotaFull(t, err)) {
			if ran && (l.call.Sent() == 0 || !attempts.Rejected(err)) {
				v = got
			}
			if err = l.planNextAttempt(ctx, t, ran, err); l.step.Do != balancer.Send {
				return v, err
			}
		}
		var own context.Context
		if own, err = l.prepareAttempt(ctx); err != nil {
			return v, err
		}
		switch t = l.targets[l.step.At]; {
		case l.step.For == balancer.Diverted:
			got, ran, err = divert(own, l, t, fn)
		case hedge != nil && !l.waiter.hasWaited() && l.call.MayHedge(ctx):
			p := hedge(own, l.terms, l.endpointTable, l.step.At, l.call)
			if p.hedged {
				l.course.Hedged(p.hedgeAt, p.at)
			}
			t, l.call, got, ran, err = l.targets[p.at], p.call, p.v, p.ran, p.err
		default:
			got, ran, err = attempt(own, l.terms, t, &l.call, l.options(l.attemptTimeout()), fn)
		}
		if settleTicket(l.ticket, ran, err); err == nil {
			l.recordSuccess()
			return got, nil
		}
	}
}

// prepareAttempt waits for what the present attempt needs: the answer of a lookup, and its turn in quotas. Either may move it to another
// endpoint. clear returns the context for the attempt, or the error of the call.
func (l *retryLoop) prepareAttempt(ctx context.Context) (context.Context, error) {
	if l.group.hasLeft(l.targets[l.step.At]) {
		l.reroute()
	}
	if t := l.targets[l.step.At]; l.step.For != balancer.Diverted {
		if l.firstRefused {
			l.firstRefused = false
			l.group.shared.Pass()
		}
		if t.placeholder || l.needsLookup(t) {
			l.awaitLookup(ctx)
		}
	}
	if l.innerQuotas == nil && !l.group.HasQuotas() {
		return ctx, nil
	}
	own, err := l.acquireQuotas(ctx)
	if err != nil {
		return nil, l.failForQuota(ctx, err)
	}
	return own, nil
}

// reroute chooses the endpoint of the next attempt as for a new call.
func (l *retryLoop) reroute() {
	l.endpointTable, l.step = l.group.pickFirst()
	l.course, l.refusal, l.diversion = balancer.From(l.step), nil, diversion{}
}

// options returns how the present attempt is made.
func (l *retryLoop) options(limit time.Duration) attemptOptions {
	opts := attemptOptions{timeout: limit, released: l.waiter.ifReleased()}
	if opts.released == nil && l.group.mayWait(l.terms) {
		opts.ahead = l.group.queue.Load().Ahead()
	}
	return opts
}

// attemptTimeout returns the AttemptTimeout of the present attempt.
func (l *retryLoop) attemptTimeout() time.Duration {
	if l.step.For == balancer.Trial {
		return l.trial()
	}
	return l.config.Retry.AttemptTimeout
}

func (l *retryLoop) trial() time.Duration {
	limit := l.config.Retry.AttemptTimeout
	if !l.terms.MayRepeat() {
		return limit
	}
	return l.Patience(l.endpointTable, l.step.At, limit)
}

// recordSuccess notes that the call has succeeded, where earlier attempts or calls may have failed.
func (l *retryLoop) recordSuccess() {
	if l.failures > 0 {
		l.group.shared.Again(l.failures)
	}
}

// planNextAttempt takes in an attempt at t that has failed with err, or was refused unless it ran. It does what has to be done before the
// next one, and returns nil. If there is none, it returns the error of the call.
func (l *retryLoop) planNextAttempt(ctx context.Context, t *target, ran bool, err error) error {
	if l.group.hasLeft(t) && l.followSwitch(ctx, t, ran, err) {
		return nil
	}
	if ran {
		l.recordFailure(ctx, t, err)
	} else {
		l.recordRefusal(ctx, t, err)
	}
	if l.step.Do == balancer.Probe {
		to := l.targets[l.step.At]
		if l.step.Do = balancer.Send; !l.expedite(to) && !l.group.probesEarly(to) {
			l.step = l.course.Unprobed()
		}
	}
	asked := l.step.Do == balancer.Retry && l.retriesInQueue()
	if asked && l.wait(ctx, ran) {
		return nil
	}
	if l.step.Do == balancer.Retry && !(asked && l.waiter.retryIsFutile()) {
		l.backOff(ctx)
	}
	if l.step.Do == balancer.Send || !asked && l.wait(ctx, ran) {
		return nil
	}
	if !ran && !l.waiter.hasWaited() && l.call.Outlast(ctx, err) {
		l.reroute()
		return nil
	}
	return l.fail(ctx, ran)
}

// fail ends a call that makes no further attempt, and returns its error. ran is false if its last
// attempt was rejected.
func (l *retryLoop) fail(ctx context.Context, ran bool) error {
	if l.failures > 1 {
		l.group.shared.Again(l.failures - 1)
	} else if l.failures == 0 && l.waiter.hasWaited() {
		l.group.shared.GiveUp(l.sentErr != nil)
	}
	l.postpone()
	return l.group.reportDownstreamFailure(ctx, l.terms, l.lastErr, l.finalError(ctx, ran))
}

// reportDownstreamFailure tells the request that is being served, if there is one, of a call whose last attempt has ended with last. It returns err, the error
// of the call.
func (g *Group) reportDownstreamFailure(ctx context.Context, terms *attempts.Terms, last, err error) error {
	if r := terms.Request(); r != nil && ctx.Err() == nil && isServiceFailure(last) {
		r.Lost(g.service)
	}
	return err
}

// recordFailure takes in the error of an attempt that was sent.
func (l *retryLoop) recordFailure(ctx context.Context, t *target, err error) {
	diverted := l.step.For == balancer.Diverted
	if !attempts.NotSent(err) {
		l.failedAt = t
	}
	l.noteFailure(ctx, t, err)
	l.failures++
	if l.lastErr = err; !diverted {
		l.undivertedErr = err
	}
	f := balancer.Failure{Again: l.call.MayDivert(ctx, err), Below: attempts.MarkOf(err).Below, Paid: l.config.Retry.Budget.Hard()}
	if most := l.maxAttempts(); most != 0 && l.reachedServer >= most { // each run counts, whatever its error says
		f.Again = false
	}
	f.Unreached = f.Again && attempts.Unreached(err)
	switch l.step = l.course.Failed(&l.Table, l.endpointTable, f); {
	case l.step.For == balancer.TakeOver:
		l.call.Unreached(err)
	case diverted && l.step.Do == balancer.Retry: // which is after this one
		l.undivertedErr = err
	}
}

// recordRefusal takes in that the breaker of t has refused an attempt.
func (l *retryLoop) recordRefusal(ctx context.Context, t *target, err error) {
	if l.step.For != balancer.Diverted {
		l.undivertedErr, l.lastErr, l.firstRefused = err, err, l.call.Try() == 1 && !l.waiter.hasWaited()
		l.noteRejection(ctx, t, err)
		if l.refusal == nil {
			l.refusal = err
		}
	} else if e, ok := err.(*breaker.OpenError); ok && e.Spillover > 0 {
		l.noteRejection(ctx, t, err)
	}
	var by balancer.Refusal
	if e, ok := err.(*breaker.OpenError); ok && !(e.Outage && e.Phi == 0) { // an open shared breaker counts like the local one
		by = balancer.Refusal{By: e.Source, Some: e.Phi > 0, Retry: e.Retry, Surge: e.Surge}
	}
	l.step = l.course.Refused(&l.Table, l.endpointTable, by)
}

// backOff waits for a retry, if there is to be one.
func (l *retryLoop) backOff(ctx context.Context) {
	err := l.undivertedErr
	if lost := l.call.Untaken(); lost != nil {
		err = lost
	}
	next := l.course.Next(&l.Table, l.endpointTable)
	to := l.retryRoute(next.At)
	to.Elsewhere, to.Turn = next.Moves, next.Turns
	if next.At >= 0 && l.targets[next.At].timedOutWhileSlow(err) {
		to.Mode, to.Off = retry.ModeNone, l.targets[next.At].NoRetry()
	}
	if !l.call.Next(ctx, err, to) {
		l.callEnded, l.step = true, balancer.Step{}
		if to.Off != nil && next.At >= 0 && (l.waiter == nil || l.waiter.reason == 0) {
			l.noteRejection(ctx, l.targets[next.At], to.Off)
		}
		return
	}
	l.refusal, l.diversion = nil, diversion{}
	l.step = l.course.Waited(&l.Table, l.endpointTable)
}

// finalError returns the error of a call that ended without success. ran is false if its last attempt was refused.
func (l *retryLoop) finalError(ctx context.Context, ran bool) error {
	err := l.refusal
	if ran || l.diversion.from != nil {
		err = l.lastErr
	} else if l.sentErr == nil && l.call.Sent() == 0 {
		return l.group.reportRefusedCall(ctx, l.terms, l.waiter.annotate(err))
	}
	if !l.callEnded && !ran && l.diversion.from == nil && l.sentErr != nil && l.call.Sent() == l.checkpoint.Sent() {
		l.call.Failed(ctx, l.sentErr) // only rejections or a wait have followed that attempt
	}
	if !l.callEnded && err != nil {
		l.call.Failed(ctx, err)
	}
	if l.failedAt != nil && l.failedAt.timedOutWhileSlow(l.lastErr) || l.waiter.hasWaited() && timedOut(l.sentErr) {
		l.terms.Request().Discourage() // a retry by the client of the request would time out too
	}
	if err = l.call.Err(); l.call.Sent() > 0 {
		return l.waiter.annotate(l.addDetails(err))
	}
	if h := l.group.config.Hooks.Refused; h != nil && l.diversion.from != nil {
		h(ctx, l.group.service, err)
	}
	return err
}

// reportRefusedCall ends a call of which nothing was sent with its refusal, and returns that.
func (g *Group) reportRefusedCall(ctx context.Context, terms *attempts.Terms, refusal error) error {
	if r := terms.Request(); r != nil {
		if e, ok := refusal.(*breaker.OpenError); ok && e.ByVerdict() {
			r.Discourage()
		}
	}
	if h := g.config.Hooks.Refused; h != nil {
		h(ctx, g.service, refusal)
	}
	return refusal
}

// addDetails adds to the error of a call what only the group knows.
func (l *retryLoop) addDetails(err error) error {
	if e, ok := err.(*retry.Error); ok {
		if l.failedAt != nil {
			e.Endpoint = l.failedAt.Name
		}
		if l.diversion.from != nil {
			addStopReason(e, l.diversion.reason(l.group))
		}
		l.group.addLookupError(e)
	}
	return err
}

// timedOutWhileSlow reports whether an attempt has timed out at an endpoint that is merely slow, so that another one would only add to that.
func (t *target) timedOutWhileSlow(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) && t.Window().Slow
}

// isServiceFailure reports whether a call whose last attempt ended with err has failed by no fault of its caller's.
func isServiceFailure(err error) bool {
	if m := attempts.MarkOf(err); m.NoFault {
		return m.Below
	}
	return breaker.DefaultClassify(err) == breaker.OutcomeFailure || errors.Is(err, breaker.ErrOpen)
}

// addStopReason adds a reason to those for which a call made no further attempt.
func addStopReason(e *retry.Error, why error) {
	if e.Stop == nil {
		e.Stop = why
	} else {
		e.Stop = fmt.Errorf("%w; %w", e.Stop, why)
	}
}
