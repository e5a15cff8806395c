package failover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/ledger"
	"github.com/murmuration-go/murmuration/internal/limits"
	"github.com/murmuration-go/murmuration/internal/route"
	"github.com/murmuration-go/murmuration/retry"
)

// way is the state of one call: where it has been, and what came of that. Package route decides where it goes, and
// package retry whether it may.
//
//	begin ──> clear ──> an attempt ──> success
//	            ↑           │
//	            └── next <──┘──> the call's error
type way struct {
	*routes
	group  *Group
	terms  *attempts.Terms
	step   route.Step    // the present attempt; its Do is End once the call has failed
	course route.Course  // where it goes
	call   retry.Call    // whether it may
	await  ledger.Await  // how long it has waited for somebody who can be reached
	queued time.Duration // since when it has waited for room; 0: it has not
	taken  limits.Ticket // what the present attempt has taken from quotas; nil if it needs none
	below  *below        // nil until an attempt has found no room below the group

	refusal error     // the first refusal since the last attempt that was sent, but for diverted ones
	home    error     // with which the last attempt ended that was not diverted
	last    error     // with which the last attempt ended
	left    diversion // of the last attempt
	failed  *target   // of the last attempt that was sent and failed
	crowded *target   // that has refused the call, and at which it may wait for room; nil if there is none
	vain    uint64    // attempts that were sent and have failed
	over    bool      // retry.Call has ended, and knows why
	turned  bool      // a first attempt was refused, and there has been none since
}

// begin chooses the endpoint of a first attempt.
func (w *way) begin() {
	if w.routes = w.group.routes.Load(); w.before != nil {
		w.routes = w.group.present(w.routes)
	}
	if w.step = (route.Step{Do: route.Send}); len(w.targets) > 1 { // else the zero Course has begun
		w.step = w.course.Begin(&w.Table, w.routes)
	}
}

// isHindered reports whether clear may have anything to do for an attempt at t. Most attempts need nothing of it.
func (w *way) isHindered(t *target) bool {
	return w.turned || t.pod != nil || w.below != nil || w.group.HasQuotas()
}

// clear waits for what the present attempt needs: the answer of a lookup, and its turn in quotas. Either may move it to another
// endpoint. clear returns the context for the attempt, or the error of the call.
func (w *way) clear(ctx context.Context) (context.Context, error) {
	if t := w.targets[w.step.At]; w.step.For != route.Diverted {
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

// limit returns the AttemptTimeout of the present attempt.
func (w *way) limit() time.Duration {
	if w.step.For == route.Trial {
		return w.trial()
	}
	return w.group.config.Retry.AttemptTimeout
}

func (w *way) trial() time.Duration {
	limit := w.group.config.Retry.AttemptTimeout
	if !w.terms.MayRepeat() {
		return limit
	}
	return w.Patience(w.routes, w.step.At, limit)
}

// recovered notes that the call has succeeded, where earlier attempts or calls may have failed.
func (w *way) recovered() {
	if w.group.config.Await > 0 {
		w.group.notice(nil)
	}
	if w.vain > 0 {
		w.group.shared.Again(w.vain)
	}
}

// next takes in an attempt at t that has failed with err, or was refused unless it ran. It does what has to be done before the
// next one, and returns nil. If there is none, it returns the error of the call.
func (w *way) next(ctx context.Context, t *target, ran bool, err error) error {
	g := w.group
	awaits := g.config.Await > 0
	if ran {
		w.after(ctx, t, err)
	} else if w.refused(ctx, t, err) {
		return w.lost(ctx, w.turnedAway(ctx, err))
	}
	if awaits && ran {
		g.notice(err)
		if (w.step.Do == route.Retry || w.step.Do == route.End) && w.awaits(ctx, err, ran) {
			return nil
		}
	}
	if w.step.Do == route.Probe {
		if w.step.Do = route.Send; !g.probesEarly(w.targets[w.step.At]) {
			w.step = w.course.Unprobed()
		}
	}
	if w.step.Do == route.Retry {
		w.retry(ctx)
	}
	if w.step.Do == route.Send || !ran && (awaits && w.awaits(ctx, err, ran) || w.queues(ctx)) {
		return nil
	}
	if w.vain > 1 {
		g.shared.Again(w.vain - 1)
	}
	return w.lost(ctx, w.ended(ctx, ran))
}

// lost tells the request that is being served, if there is one, that the call has ended with err. It returns err.
func (w *way) lost(ctx context.Context, err error) error {
	if r := w.terms.Request(); r != nil && ctx.Err() == nil && isLost(w.last) {
		r.Lost(w.group.service)
	}
	return err
}

// after takes in the error of an attempt that was sent.
func (w *way) after(ctx context.Context, t *target, err error) {
	diverted := w.step.For == route.Diverted
	if !attempts.NotSent(err) {
		w.failed = t
	}
	w.vain++
	if w.last = err; !diverted {
		w.home = err
	}
	f := route.Failure{Again: w.call.MayDivert(ctx, err), Below: attempts.MarkOf(err).Below}
	f.Unreached = f.Again && attempts.Unreached(err)
	switch w.step = w.course.Failed(&w.Table, w.routes, f); {
	case w.step.For == route.TakeOver:
		w.call.Unreached(err)
	case diverted && w.step.Do == route.Retry: // which is after this one
		w.home = err
	}
}

// refused takes in that the breaker of t has refused an attempt. It reports whether that is all of the call, as it is for most calls in
// an incident: nothing was sent, there is no other endpoint, and nothing to wait for.
func (w *way) refused(ctx context.Context, t *target, err error) (all bool) {
	e, open := err.(*breaker.OpenError)
	if w.step.For != route.Diverted {
		if w.last = err; open && w.crowded == nil && t.isCrowded(e) && w.mayQueue(ctx) && t.Hangs() > 0 {
			w.crowded = t
		}
		if len(w.targets) == 1 && w.vain == 0 && w.crowded == nil && w.queued == 0 && w.group.config.Await <= 0 {
			w.step = route.Step{}
			return true
		}
		w.home, w.turned = err, w.call.Try() == 1 && w.queued == 0
		if w.refusal == nil {
			w.refusal = err
		}
	}
	var by route.Refusal
	if open {
		by = route.Refusal{By: e.Source, Some: e.Phi > 0, Retry: e.Retry, Surge: e.Surge}
	}
	w.step = w.course.Refused(&w.Table, w.routes, by)
	return false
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
		w.over, w.step = true, route.Step{}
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
	} else if w.call.Sent() == 0 {
		return w.turnedAway(ctx, err)
	}
	if !w.over {
		w.call.Failed(ctx, err)
	}
	if w.failed != nil && w.failed.burdened(w.last) { // a retry of the tier above would be one there, too
		w.terms.Request().Discourage()
	}
	if err = w.call.Err(); w.call.Sent() > 0 {
		return w.explained(err)
	}
	if h := w.group.config.Hooks.Refused; h != nil && w.left.from != nil {
		h(ctx, w.group.service, err)
	}
	return err
}

// turnedAway ends a call of which nothing was sent with its refusal, and returns that.
func (w *way) turnedAway(ctx context.Context, refusal error) error {
	if r := w.terms.Request(); r != nil {
		if e, ok := refusal.(*breaker.OpenError); ok && e.ByVerdict() {
			r.Discourage()
		}
	}
	if h := w.group.config.Hooks.Refused; h != nil {
		h(ctx, w.group.service, refusal)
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
