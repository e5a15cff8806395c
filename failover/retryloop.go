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

// way is the state of a call that needs more than one plain attempt: where it has been, and what came of that. Package route decides
// where it goes, and package retry whether it may.
//
//	clear ──> an attempt ──> success
//	  ↑           │
//	  └── next <──┘──> the call's error
type way struct {
	*routes
	group  *Group
	config *snapshot // the configuration with which the call began
	terms  *attempts.Terms
	step   balancer.Step   // the present attempt; its Do is End once the call has failed
	course balancer.Course // where it goes
	call   retry.Call      // whether it may
	waiter *waiter         // nil until the call has a reason to wait
	taken  limits.Ticket   // what the present attempt has taken from quotas; nil if it needs none
	below  *below          // nil until an attempt has found no room below the group

	refusal error     // the first refusal since the last attempt that was sent, but for diverted ones
	home    error     // with which the last attempt ended that was not diverted
	last    error     // with which the last attempt ended
	left    diversion // of the last attempt
	failed  *target   // of the last attempt that was sent and failed
	vain    uint64    // attempts that were sent and have failed
	over    bool      // retry.Call has ended, and knows why
	turned  bool      // a first attempt was refused, and there has been none since

	// The last attempt that was sent and failed, and the state of the call just after it. A call
	// that has waited goes on from there.
	sentErr   error
	unsettled retry.Call
	reached   int // failed attempts that have reached a server
}

// goOn makes one attempt after the other, for as long as the way of a call goes on. got, ran and err are what has come of its first
// attempt; err is nil if that is still to be made.
func goOn[T any](ctx context.Context, w *way, call *retry.Call, got T, ran bool, err error, fn func(context.Context, *Endpoint) (T, error), race racer[T]) (v T, _ error) {
	w.call = *call
	defer func() { // also if fn panics
		end(w.taken)
		w.waiter.settle(w.group)
		*call = w.call
	}()
	if err == nil {
		if err := w.hold(ctx); err != nil {
			return v, err
		}
	}
	for t := w.targets[w.step.At]; ; {
		if err != nil && !(ran && w.full(t, err)) {
			if ran && (w.call.Sent() == 0 || !attempts.Rejected(err)) {
				v = got
			}
			if err = w.next(ctx, t, ran, err); w.step.Do != balancer.Send {
				return v, err
			}
		}
		var own context.Context
		if own, err = w.clear(ctx); err != nil {
			return v, err
		}
		switch t = w.targets[w.step.At]; {
		case w.step.For == balancer.Diverted:
			got, ran, err = divert(own, w, t, fn)
		case race != nil && !w.waiter.hasWaited() && w.call.MayHedge(ctx):
			p := race(own, w.terms, w.routes, w.step.At, w.call)
			if p.hedge {
				w.course.Hedged(p.other, p.at)
			}
			t, w.call, got, ran, err = w.targets[p.at], p.call, p.v, p.ran, p.err
		default:
			got, ran, err = attempt(own, w.terms, t, &w.call, w.manner(w.limit()), fn)
		}
		if give(w.taken, ran, err); err == nil {
			w.recovered()
			return got, nil
		}
	}
}

// clear waits for what the present attempt needs: the answer of a lookup, and its turn in quotas. Either may move it to another
// endpoint. clear returns the context for the attempt, or the error of the call.
func (w *way) clear(ctx context.Context) (context.Context, error) {
	if w.group.hasLeft(w.targets[w.step.At]) {
		w.reroute()
	}
	if t := w.targets[w.step.At]; w.step.For != balancer.Diverted {
		if w.turned {
			w.turned = false
			w.group.shared.Pass()
		}
		if t.itself || w.waits(t) {
			w.find(ctx)
		}
	}
	if w.below == nil && !w.group.HasQuotas() {
		return ctx, nil
	}
	own, err := w.take(ctx)
	if err != nil {
		return nil, w.unaffordable(ctx, err)
	}
	return own, nil
}

// reroute chooses the endpoint of the next attempt as for a new call.
func (w *way) reroute() {
	w.routes, w.step = w.group.first()
	w.course, w.refusal, w.left = balancer.From(w.step), nil, diversion{}
}

// manner returns how the present attempt is made.
func (w *way) manner(limit time.Duration) manner {
	how := manner{limit: limit, released: w.waiter.ifReleased()}
	if how.released == nil && w.group.mayWait(w.terms) {
		how.ahead = w.group.queue.Load().Ahead()
	}
	return how
}

// limit returns the AttemptTimeout of the present attempt.
func (w *way) limit() time.Duration {
	if w.step.For == balancer.Trial {
		return w.trial()
	}
	return w.config.Retry.AttemptTimeout
}

func (w *way) trial() time.Duration {
	limit := w.config.Retry.AttemptTimeout
	if !w.terms.MayRepeat() {
		return limit
	}
	return w.Patience(w.routes, w.step.At, limit)
}

// recovered notes that the call has succeeded, where earlier attempts or calls may have failed.
func (w *way) recovered() {
	if w.vain > 0 {
		w.group.shared.Again(w.vain)
	}
}

// next takes in an attempt at t that has failed with err, or was refused unless it ran. It does what has to be done before the
// next one, and returns nil. If there is none, it returns the error of the call.
func (w *way) next(ctx context.Context, t *target, ran bool, err error) error {
	if w.group.hasLeft(t) && w.followSwitch(ctx, t, ran, err) {
		return nil
	}
	if ran {
		w.after(ctx, t, err)
	} else {
		w.refused(ctx, t, err)
	}
	if w.step.Do == balancer.Probe {
		to := w.targets[w.step.At]
		if w.step.Do = balancer.Send; !w.expedite(to) && !w.group.probesEarly(to) {
			w.step = w.course.Unprobed()
		}
	}
	asked := w.step.Do == balancer.Retry && w.retriesInQueue()
	if asked && w.wait(ctx, ran) {
		return nil
	}
	if w.step.Do == balancer.Retry && !(asked && w.waiter.retryIsFutile()) {
		w.retry(ctx)
	}
	if w.step.Do == balancer.Send || !asked && w.wait(ctx, ran) {
		return nil
	}
	if !ran && !w.waiter.hasWaited() && w.call.Outlast(ctx, err) {
		w.reroute()
		return nil
	}
	return w.fail(ctx, ran)
}

// fail ends a call that makes no further attempt, and returns its error. ran is false if its last
// attempt was rejected.
func (w *way) fail(ctx context.Context, ran bool) error {
	if w.vain > 1 {
		w.group.shared.Again(w.vain - 1)
	} else if w.vain == 0 && w.waiter.hasWaited() {
		w.group.shared.GiveUp(w.sentErr != nil)
	}
	w.postpone()
	return w.group.lost(ctx, w.terms, w.last, w.ended(ctx, ran))
}

// lost tells the request that is being served, if there is one, of a call whose last attempt has ended with last. It returns err, the error
// of the call.
func (g *Group) lost(ctx context.Context, terms *attempts.Terms, last, err error) error {
	if r := terms.Request(); r != nil && ctx.Err() == nil && isLost(last) {
		r.Lost(g.service)
	}
	return err
}

// after takes in the error of an attempt that was sent.
func (w *way) after(ctx context.Context, t *target, err error) {
	diverted := w.step.For == balancer.Diverted
	if !attempts.NotSent(err) {
		w.failed = t
	}
	w.noteFailure(ctx, t, err)
	w.vain++
	if w.last = err; !diverted {
		w.home = err
	}
	f := balancer.Failure{Again: w.call.MayDivert(ctx, err), Below: attempts.MarkOf(err).Below, Paid: w.config.Retry.Budget.Hard()}
	if most := w.maxAttempts(); most != 0 && w.reached >= most { // each run counts, whatever its error says
		f.Again = false
	}
	f.Unreached = f.Again && attempts.Unreached(err)
	switch w.step = w.course.Failed(&w.Table, w.routes, f); {
	case w.step.For == balancer.TakeOver:
		w.call.Unreached(err)
	case diverted && w.step.Do == balancer.Retry: // which is after this one
		w.home = err
	}
}

// refused takes in that the breaker of t has refused an attempt.
func (w *way) refused(ctx context.Context, t *target, err error) {
	if w.step.For != balancer.Diverted {
		w.home, w.last, w.turned = err, err, w.call.Try() == 1 && !w.waiter.hasWaited()
		w.noteRejection(ctx, t, err)
		if w.refusal == nil {
			w.refusal = err
		}
	} else if e, ok := err.(*breaker.OpenError); ok && e.Spillover > 0 {
		w.noteRejection(ctx, t, err)
	}
	var by balancer.Refusal
	if e, ok := err.(*breaker.OpenError); ok && !(e.Outage && e.Phi == 0) { // an open shared breaker counts like the local one
		by = balancer.Refusal{By: e.Source, Some: e.Phi > 0, Retry: e.Retry, Surge: e.Surge}
	}
	w.step = w.course.Refused(&w.Table, w.routes, by)
}

// retry waits for a retry, if there is to be one.
func (w *way) retry(ctx context.Context) {
	err := w.home
	if lost := w.call.Untaken(); lost != nil {
		err = lost
	}
	next := w.course.Next(&w.Table, w.routes)
	to := w.retryAt(next.At)
	to.Elsewhere, to.Turn = next.Moves, next.Turns
	if next.At >= 0 && w.targets[next.At].burdened(err) {
		to.Mode, to.Off = retry.ModeNone, w.targets[next.At].NoRetry()
	}
	if !w.call.Next(ctx, err, to) {
		w.over, w.step = true, balancer.Step{}
		if to.Off != nil && next.At >= 0 && (w.waiter == nil || w.waiter.reason == 0) {
			w.noteRejection(ctx, w.targets[next.At], to.Off)
		}
		return
	}
	w.refusal, w.left = nil, diversion{}
	w.step = w.course.Waited(&w.Table, w.routes)
}

// ended returns the error of a call that ended without success. ran is false if its last attempt was refused.
func (w *way) ended(ctx context.Context, ran bool) error {
	err := w.refusal
	if ran || w.left.from != nil {
		err = w.last
	} else if w.sentErr == nil && w.call.Sent() == 0 {
		return w.group.turnedAway(ctx, w.terms, w.waiter.annotate(err))
	}
	if !w.over && !ran && w.left.from == nil && w.sentErr != nil && w.call.Sent() == w.unsettled.Sent() {
		w.call.Failed(ctx, w.sentErr) // only rejections or a wait have followed that attempt
	}
	if !w.over && err != nil {
		w.call.Failed(ctx, err)
	}
	if w.failed != nil && w.failed.burdened(w.last) || w.waiter.hasWaited() && timedOut(w.sentErr) {
		w.terms.Request().Discourage() // a retry by the client of the request would time out too
	}
	if err = w.call.Err(); w.call.Sent() > 0 {
		return w.waiter.annotate(w.explained(err))
	}
	if h := w.group.config.Hooks.Refused; h != nil && w.left.from != nil {
		h(ctx, w.group.service, err)
	}
	return err
}

// turnedAway ends a call of which nothing was sent with its refusal, and returns that.
func (g *Group) turnedAway(ctx context.Context, terms *attempts.Terms, refusal error) error {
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

// explained adds to the error of a call what only the group knows.
func (w *way) explained(err error) error {
	if e, ok := err.(*retry.Error); ok {
		if w.failed != nil {
			e.Endpoint = w.failed.Name
		}
		if w.left.from != nil {
			alsoBecause(e, w.left.why(w.group))
		}
		w.group.outdated(e)
	}
	return err
}

// burdened reports whether an attempt has timed out at an endpoint that is merely slow, so that another one would only add to that.
func (t *target) burdened(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) && t.Window().Slow
}

// isLost reports whether a call whose last attempt ended with err has failed by no fault of its caller's.
func isLost(err error) bool {
	if m := attempts.MarkOf(err); m.NoFault {
		return m.Below
	}
	return breaker.DefaultClassify(err) == breaker.OutcomeFailure || errors.Is(err, breaker.ErrOpen)
}

// alsoBecause adds a reason to those for which a call made no further attempt.
func alsoBecause(e *retry.Error, why error) {
	if e.Stop == nil {
		e.Stop = why
	} else {
		e.Stop = fmt.Errorf("%w; %w", e.Stop, why)
	}
}
