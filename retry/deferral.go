package retry

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// This file defers retries that only the cluster withholds. A replica on its own would have sent
// them, and some would have outlasted a short outage. Dropping them would therefore make a cluster
// lose more calls than separate replicas. A deferred retry still needs a token.

const (
	// maxOutageWait is the age of an outage beyond which calls no longer wait for it to end.
	maxOutageWait = 10 * time.Second

	// pauseRecheckDelay is the minimum base of the backoff in an outage if the server has requested
	// a pause.
	pauseRecheckDelay = 250 * time.Millisecond

	// maxTokenDeferral is how long a denied retry keeps asking for a token. The fleet spends its burst
	// at the start of an outage, and the shared breaker takes up to about this long to open.
	maxTokenDeferral = 1500 * time.Millisecond

	// deferralPollInterval is the mean time between two checks of a deferred retry.
	deferralPollInterval = 100 * time.Millisecond
)

// poll checks done at random intervals, and reports whether it became true within limit. It leaves
// enough time for an attempt before the caller's deadline.
func (c *Call) poll(ctx context.Context, t *attempts.Terms, limit time.Duration, done func() bool) bool {
	if holder := attempts.MarkOf(c.last).Holder; holder != nil {
		holder.Release() // a deferred call must not occupy a connection
	}
	began := clock.Now()
	defer func() { t.Request().Waited(began, clock.Now()) }()
	for clock.Now()-began < limit {
		wait := min(deferralPollInterval/2+rand.N(deferralPollInterval), began+limit-clock.Now())
		if wait >= timeRemaining(ctx, 2*c.policy.Budget.Latency()+deferralPollInterval) || !attempts.Sleep(ctx, wait) {
			return false
		}
		if done() {
			return true
		}
	}
	return false
}

// mayDefer reports whether the caller accepts a deferred retry. A policy that sets its own delays
// does not.
func (c *Call) mayDefer(t *attempts.Terms) bool {
	return !t.FailFast && !t.Sheddable() && c.policy.BaseDelay == 0 && c.policy.MaxDelay == 0
}

// awaitToken keeps asking the fleet for a token that it has denied, until the shared breaker opens.
func (c *Call) awaitToken(ctx context.Context, t *attempts.Terms, plan *retryPlan) (token budget.Token, ok bool) {
	b := c.policy.Budget
	if !plan.to.AwaitToken || !c.mayDefer(t) || !b.budget.MayDefer(clock.Now()) {
		return token, false
	}
	c.poll(ctx, t, maxTokenDeferral, func() bool {
		if b.retriesOff() {
			return true
		}
		token, ok, _ = b.borrow(ctx, plan.request, deferralPollInterval)
		return ok
	})
	return token, ok
}

// retriesOff reports whether the cluster or an operator allows no retry to any endpoint.
func (b *Budget) retriesOff() bool { return b.budget.InOutage() || b.mode() == ModeNone }

// followsCluster reports whether the cluster decides about a retry, rather than an operator or the
// local rules.
func (b *Budget) followsCluster(to Route) bool {
	return b != nil && b.budget.Pooled() && !b.coordinator.Explain(to.Endpoint).Operator
}

// wholeService is the Route.AwaitRecovery of a call that does not choose its endpoint.
type wholeService struct{ budget *Budget }

func (s wholeService) KeepWaiting() bool { return s.budget.retriesOff() }

// awaitRecovery defers the retry of a timed-out attempt while the shared breakers of all endpoints
// are open. Each attempt timeout that passes uses up one attempt, so the call lasts about as long as
// it would if its retries had timed out too.
func (c *Call) awaitRecovery(ctx context.Context, t *attempts.Terms, to Route) {
	b := c.policy.Budget
	since, down := b.coordinator.Outage()
	if !down {
		return
	}
	timeout := cmp.Or(max(t.AttemptTimeout(c.policy.AttemptTimeout), 0), coord.DefaultAttemptTimeout)
	limit := t.MaxAttempts(c.policy.currentMaxAttempts())
	for ; c.attempts.More(limit); c.attempts.Skip() {
		began := clock.Now()
		wait := min(timeout, since+maxOutageWait-began)
		if wait <= 0 {
			return
		}
		ended := c.poll(ctx, t, wait, func() bool { return !b.followsCluster(to) || !to.AwaitRecovery.KeepWaiting() })
		waited := clock.Now() - began
		if c.notifyDecision(ctx, DecisionOutageWait, "", waited); ended || waited < wait {
			return
		}
	}
}

// waitOutOutage backs off without sending anything while the shared circuit breakers of all
// endpoints are open, and reports whether one has closed. Each backoff uses up one of the call's
// attempts, so the call lasts as long as it would if the server itself had failed them.
//
// Without this, a program whose BaseDelay carries its calls through a short outage would lose them
// by joining a cluster. The default backoff is too short for that, so only awaitRecovery delays
// such calls, and only after a timeout.
func (c *Call) waitOutOutage(ctx context.Context, t *attempts.Terms, err error, paused bool) bool {
	b, backoff := c.policy.Budget, c.policy.backoff()
	if paused {
		backoff.Base = max(backoff.Base, pauseRecheckDelay)
	}
	if b == nil || backoff.Base <= 0 || t.FailFast {
		return false
	}
	limit := t.MaxAttempts(c.policy.currentMaxAttempts())
	if c.Sent() > 0 {
		limit-- // the retry that is due must remain
	}
	for waited := false; ; waited = true {
		since, down := b.coordinator.Outage()
		if !down {
			return waited
		}
		longest := backoff.Longest(c.Try()+c.attempts.Skipped(), 0)
		wait := longest/2 + rand.N(longest/2+1)
		if clock.Now()-since > maxOutageWait || !c.attempts.More(limit) || wait >= timeRemaining(ctx, b.Latency()) {
			return false
		}
		c.notifyDecision(ctx, DecisionOutageWait, "", wait)
		if !c.sleep(ctx, t, err, wait) {
			return false
		}
		c.attempts.Skip()
	}
}

// Outlast is for a call whose attempt a breaker has rejected with err. If the cluster has opened
// that breaker and the Policy sets a BaseDelay, the call backs off as if its attempts were failing.
// Outlast reports whether the outage has ended meanwhile, so that the attempt can be made.
func (c *Call) Outlast(ctx context.Context, err error) bool {
	return attempts.NotSent(err) && c.Sent() == 0 && c.waitOutOutage(ctx, attempts.Of(ctx), err, false)
}
