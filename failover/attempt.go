package failover

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
	"github.com/murmuration-go/murmuration/retry"
)

// attemptOptions are the parameters of one attempt.
type attemptOptions struct {
	timeout   time.Duration // its AttemptTimeout
	diversion *diversion    // nil unless the attempt is a spillover

	released *waiter // nil unless the wait queue has released the call for this attempt
	ahead    int     // waiting calls that have precedence at the concurrency limit
}

// attempt runs fn with the endpoint t and records the outcome. If the spillover limit, the breaker
// or the concurrency limit refuses the attempt, ran is false and err is the refusal. terms are
// those of ctx.
//
// Every call runs this function, so it is kept in one piece and checks cheaply before each
// optional step. outcome is how the breaker has classified the attempt.
func attempt[T any](ctx context.Context, terms *attempts.Terms, t *target, c *retry.Call, opts attemptOptions, fn attemptFunc[T]) (v T, ran bool, outcome model.Outcome, err error) {
	// Ask for admission.
	if err := t.checkSpillover(); err != nil {
		return v, false, model.Neutral, err
	}
	number := c.Try()
	if opts.diversion != nil {
		number = breaker.Diverted
	}
	at := health.Attempt{Ahead: int32(opts.ahead)}
	if w := opts.released; w != nil { // the queue has paced it, so it is admitted as a first attempt
		at.Queued, at.Resent, number = true, number > breaker.First, min(number, breaker.First)
		at.Probe = w.outcome == waitqueue.Probe && t.Unreached()
	}
	failing := t.mayBeFailing()
	if failing {
		if opts.timeout, err = t.bypass(ctx, terms, opts.timeout); err != nil {
			return v, false, model.Neutral, at.Bypass(ctx, terms, &t.Record, number, err)
		}
	}
	if err := at.Begin(ctx, terms, &t.Record, number); err != nil {
		return v, false, model.Neutral, err
	}
	defer at.Abandon() // in case fn panics

	// Count the attempt as sent. A first attempt also earns tokens for the retry budget.
	t.chargeSpillover()
	if failing {
		t.withSchedule(func(s *probing.Schedule) { s.Sent(at.Start) })
	}
	opts.released.settle(t.group)
	at.Calls = t.inFlight.Begin()
	c.Taken()
	if number == breaker.First {
		if terms.InRetry() {
			c.FirstTryFor(ctx, at.RetryMode())
		} else {
			c.FirstTry(at.RetryMode()) // the same, without looking up the Terms again
		}
	}

	// Derive the context of the attempt.
	attemptCtx := at.Context(ctx)
	if c.Try() > 1 || terms.AttemptTimeout(opts.timeout) > 0 {
		attemptCtx, at.Own = terms.Begin(ctx, attemptCtx, c.Try(), opts.timeout, at.Start)
	}
	if t.group.switcher != nil && t.movesAtFailover(terms, opts.timeout) {
		var stop func()
		attemptCtx, stop = t.group.switcher.untilFailover(attemptCtx, t)
		defer stop()
	}

	// Run it.
	if !terms.MayRepeat() && !terms.LongLived() {
		t.group.stall.sent(at.Start)
	}
	if t.group.hasAttemptHooks || t.placeholder {
		v, err = runWithHooks(attemptCtx, t, c, opts.diversion, fn)
	} else {
		v, err = fn(attemptCtx, &t.Endpoint)
	}

	// Record the outcome.
	if err != nil {
		err = attempts.Ran(err)
	}
	if err != nil && err != errUnresolved && at.Own != nil {
		// A failure in the last quarter of the timeout counts as a timeout, whatever its error.
		if left, _, ok := at.Own.Bounded(); ok && left < opts.timeout/4 {
			c.Hung()
		}
	}
	var result attempts.Result
	if err != nil {
		result = attempts.Classify(ctx, err, false, nil)
	}
	at.End(ctx, &result)
	if t.hasOthers && (at.Outcome != model.Success || t.probes.Load() != nil) {
		t.recordForProbing(terms, &at, err != nil && c.MayDivert(ctx, err))
	}
	if err == nil || t.group.endsStall(err) {
		t.group.stall.reset()
	}
	if g := t.group; at.Outcome == model.Slow || err != nil || t.pod != nil || g.detectsOutliers() || g.queue.Load() != nil || g.switcher != nil {
		g.recordAttempt(t, terms, &at, err, opts.released)
	}
	return v, true, at.Outcome, err
}
