package retry

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
)

// delayLimits returns the constraints on the delay before a retry.
func (c *Call) delayLimits(ctx context.Context, t *attempts.Terms, to Route, retryAfter time.Duration) backoff.Delay {
	d := backoff.Delay{
		Backoff: c.policy.backoff(), Latency: to.Latency,
		RetryAfter: retryAfter, SharedPause: to.Pushback, Remaining: timeRemaining(ctx, to.Latency),
	}
	d.Backoff.Failing = to.Failing
	if to.Silent { // this lengthens the backoff, but not the time reserved for the response
		d.Latency = 2 * cmp.Or(t.AttemptTimeout(c.policy.AttemptTimeout), coord.DefaultAttemptTimeout)
	}
	return d
}

// backOff waits for the delay of an allowed retry. If the caller's context ends first, it refunds
// the token and returns false.
func (c *Call) backOff(ctx context.Context, t *attempts.Terms, err error, plan *retryPlan) bool {
	if plan.to.Pushback > plan.limits.RetryAfter {
		c.notifyDecision(ctx, DecisionSharedPause, plan.to.Endpoint, plan.delay)
	}
	if !c.sleep(ctx, t, err, plan.delay) {
		c.attempts.Refused(c.policy.Budget.core())
		c.stop = contextError(ctx)
		return false
	}
	return true
}

// sleep waits for a backoff delay after an attempt that has failed with err. It returns false if
// the caller gives up.
func (c *Call) sleep(ctx context.Context, t *attempts.Terms, err error, wait time.Duration) bool {
	if h := c.policy.Hooks.Wait; h != nil {
		h(ctx, Attempt{Service: c.policy.Budget.Service(), Number: c.Number()}, err, wait)
	}
	began := clock.Now() // the time in the hook does not count as waiting for the service
	waited := attempts.Sleep(ctx, wait)
	if wait >= attempts.MinDownstreamWait {
		t.Request().Waited(began, clock.Now())
	}
	return waited
}

// honorRetryAfter waits for the delay that the server has requested, although no retry follows. A
// caller that goes on to its next item would otherwise send more requests than one whose calls are
// retried.
func (c *Call) honorRetryAfter(ctx context.Context, t *attempts.Terms, retryAfter time.Duration, to Route) {
	p := backoff.Delay{Backoff: c.policy.backoff(), Retry: 1, RetryAfter: retryAfter, Remaining: timeRemaining(ctx, to.Latency)}
	if minDelay, _ := p.Backoff.MinDelay(retryAfter); minDelay <= 0 || t.FailFast || t.Sheddable() {
		return
	}
	if wait, ok := p.Draw(rand.Float64(), 0); ok {
		began := clock.Now()
		attempts.Sleep(ctx, wait)
		t.Request().Waited(began, clock.Now())
	}
}

// noTimeError explains why there is no time for a retry that would need the given delay.
func noTimeError(p *backoff.Delay, wait time.Duration) error {
	switch {
	case p.SharedPause > 0 && p.SharedPause >= p.Remaining:
		return errSharedPause
	case wait < p.Remaining, p.Remaining == backoff.NoDeadline:
		return fmt.Errorf("retry: the endpoint asked for a wait of %v, which is longer than Policy.MaxRetryAfter", p.RetryAfter)
	}
	return errNoTime
}

// timeRemaining returns the time that a delay must be shorter than, so that the endpoint can
// respond before the caller's deadline.
func timeRemaining(ctx context.Context, latency time.Duration) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return backoff.NoDeadline
	}
	return time.Until(deadline) - latency
}
