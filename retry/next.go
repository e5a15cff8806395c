package retry

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// Next takes the error of the current attempt and decides whether to make another one. If
// so, it waits until it is time for that attempt and returns true. If not, it returns false:
// the call has ended, and Err returns its error.
//
// If err has a method NotSent() bool that returns true, the attempt was refused and never sent.
// Next then refunds its token and ends the call.
func (c *Call) Next(ctx context.Context, err error, to Route) bool {
	t := attempts.Of(ctx)
	if c.again(ctx, t, err, to) {
		return true
	}
	c.discourageCaller(t)
	return false
}

// again implements Next. If it returns false, c.stop holds the reason, unless the error is not
// retryable or the call has used all its attempts.
func (c *Call) again(ctx context.Context, t *attempts.Terms, err error, to Route) bool {
	retryAfter, retryable := c.recordFailure(ctx, err)
	if !retryable || !c.hasAttemptsLeft(t) {
		return false
	}
	plan := c.planRetry(ctx, t, err, to, retryAfter)
	if !plan.allowed() {
		c.giveUp(ctx, t, &plan)
		return false
	}
	if !c.backOff(ctx, t, err, &plan) || !c.ensurePaid(ctx, t, err, &plan) {
		return false
	}
	c.attempts.BeginRetry()
	return true
}

// hasAttemptsLeft reports whether the call may make another attempt. Once keepTrying has taken
// over, only it continues the call.
func (c *Call) hasAttemptsLeft(t *attempts.Terms) bool {
	return c.rounds == 0 && c.attempts.More(t.MaxAttempts(c.policy.currentMaxAttempts()))
}

// retryPlan is the budget's decision about one retry, together with its inputs.
type retryPlan struct {
	to       Route
	request  budget.Retry
	limits   backoff.Delay // constraints on the delay
	delay    time.Duration
	decision budget.Decision

	tokenWait time.Duration // how long the retry has waited for a token after its backoff
}

// allowed reports whether the call should back off for the retry.
func (p *retryPlan) allowed() bool {
	return p.decision == budget.Allowed || p.decision == budget.Unpaid
}

// planRetry draws the backoff delay for the retry of an attempt that has failed with err, and takes
// a token if the budget has one. retryAfter is the delay that the server has requested.
func (c *Call) planRetry(ctx context.Context, t *attempts.Terms, err error, to Route, retryAfter time.Duration) retryPlan {
	b := c.policy.Budget.core()
	if to.Elsewhere {
		retryAfter = 0
	}
	timedOut := c.timedOutAttempt == c.Number() || errors.Is(err, context.DeadlineExceeded) || attempts.IsGatewayTimeout(err)
	if !timedOut || !c.mayDefer(t) || !c.policy.Budget.followsCluster(to) {
		to.AwaitRecovery = nil
	}
	if to.Mode == ModeNone && b != nil && b.InOutage() && (c.policy.BaseDelay > 0 || retryAfter > 0 || to.AwaitRecovery != nil) {
		to.Mode = ModeAll // the breaker may have closed by the end of the backoff
	}
	plan := retryPlan{
		to:      to,
		request: budget.Retry{Mode: to.Mode, Nested: t.InRetry(), Failover: to.Turn, AfterTimeout: timedOut},
		limits:  c.delayLimits(ctx, t, to, retryAfter),
	}
	plan.delay, plan.decision = c.attempts.Decide(clock.Now(), b, plan.request, plan.limits, rand.Float64)
	return plan
}

// giveUp ends a call whose retry is not allowed, and records the reason.
func (c *Call) giveUp(ctx context.Context, t *attempts.Terms, plan *retryPlan) {
	if plan.decision == budget.NoTime {
		c.stop, c.unresponsive = noTimeError(&plan.limits, plan.delay), plan.to.Silent
		return
	}
	c.honorRetryAfter(ctx, t, plan.limits.RetryAfter, plan.to)
	switch plan.decision {
	case budget.Off:
		c.policy.Budget.reportRetriesOff(plan.to)
		if c.stop = plan.to.Off; c.stop == nil {
			c.stop = ErrRetriesOff
			c.notifyDecision(ctx, DecisionRetriesOff, plan.to.Endpoint, 0)
		}
	case budget.Exhausted:
		c.stopExhausted(plan.to)
	case budget.Suppressed:
		c.stop = errRepeatedTimeouts
	case budget.Allowed, budget.Unpaid, budget.NoTime:
	}
}

// ensurePaid asks the fleet for a token if the local budget had none before the backoff. It reports
// whether the retry is paid for.
func (c *Call) ensurePaid(ctx context.Context, t *attempts.Terms, err error, plan *retryPlan) bool {
	if plan.decision == budget.Unpaid {
		c.waitOutOutage(ctx, t, err, plan.limits.RetryAfter > 0 || plan.to.Pushback > 0)
		if plan.to.AwaitRecovery != nil {
			c.awaitRecovery(ctx, t, plan.to)
		}
		if !c.payFromFleet(ctx, t, plan) {
			return false
		}
	}
	if c.attempts.Source() == budget.Borrowed {
		c.notifyDecision(ctx, DecisionTokenGranted, plan.to.Endpoint, plan.tokenWait)
	}
	return true
}

// stopExhausted ends the call because the budget cannot pay for a retry.
func (c *Call) stopExhausted(to Route) {
	c.policy.Budget.reportDenied(to)
	c.stop = ErrBudgetExhausted
}

// recordFailure records that the current attempt has ended with err. It returns the delay that the
// server has requested, and whether the error is retryable.
func (c *Call) recordFailure(ctx context.Context, err error) (retryAfter time.Duration, ok bool) {
	if attempts.NotSent(err) && !isCause(ctx, err) {
		c.attempts.Refused(c.policy.Budget.core())
		c.stop = err
		return 0, false
	}
	// Attempts that were taken over stay exempt if the transport has marked this one as unreached.
	// A user's function that merely failed to connect has run nevertheless, so then they count.
	c.attempts.Failed(!c.attempts.AnyTakenOver() || attempts.MarkOf(err).Unreached || !attempts.Unreached(err))
	c.setLast(err)
	if ctx.Err() != nil { // whatever the error of the attempt is
		c.stop = contextError(ctx)
		return 0, false
	}
	if attempts.Rejected(err) {
		return 0, false
	}
	return c.policy.classify(err)
}

// isCause reports whether err is the refusal of another call, which became the cause of this
// caller's cancellation, as in an errgroup. Such an error does not mean that this attempt was never
// sent.
func isCause(ctx context.Context, err error) bool {
	cause := context.Cause(ctx)
	return cause != nil && attempts.NotSent(cause) && errors.Is(err, cause)
}

// MayDivert reports whether the call may send a further attempt at once after the current one ended
// with err: either nothing was sent yet, or the error is retryable. A call that is limited to one
// attempt makes another only if the transport reports that the first reached no server. MayDivert
// changes nothing.
func (c *Call) MayDivert(ctx context.Context, err error) bool {
	if ctx.Err() != nil {
		return false
	}
	refused := attempts.NotSent(err)
	if !c.attempts.MayMove(attempts.Of(ctx).MaxAttempts(c.policy.maxAttempts()), refused, !refused && attempts.MarkOf(err).Unreached) {
		return false
	}
	if refused {
		_, ok := c.policy.classifyByMarks(err)
		return ok
	}
	_, ok := c.policy.classify(err)
	return ok
}

// Divert is like Next for a further attempt that spills over to another endpoint with spare
// capacity. That attempt needs no delay and no token. If it fails, call Next for another one, or
// Failed if it was the last.
//
// latency is how long that endpoint typically takes. If the deadline leaves less time than
// that, or if MayDivert returns false, Divert returns false and changes nothing.
func (c *Call) Divert(ctx context.Context, err error, latency time.Duration) bool {
	if !c.MayDivert(ctx, err) || timeRemaining(ctx, latency) <= 0 {
		return false
	}
	if !attempts.NotSent(err) {
		c.attempts.Moved()
		c.setLast(err)
	}
	return true
}

// Failed ends the call with the error of its last attempt.
func (c *Call) Failed(ctx context.Context, err error) {
	_, _ = c.recordFailure(ctx, err)
	c.discourageCaller(attempts.Of(ctx))
}
