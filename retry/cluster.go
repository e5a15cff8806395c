package retry

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// This file holds the parts of a call that apply only in a cluster.

const (
	// maxTokenWait is how long a retry waits for the aggregators to grant it a token. After that it
	// uses the budget's own reserve. maxHedgeTokenWait is the same for a hedge, which is then not
	// sent.
	maxTokenWait      = 250 * time.Millisecond
	maxHedgeTokenWait = 20 * time.Millisecond
)

// Decision describes how the cluster or an operator has affected a call, in ways that its error
// does not show.
//
//	Kind      DecisionKind
//	Service   string
//	Endpoint  string        // empty if the decision is about the whole service
//	Operator  bool          // the decision comes from an override, not from the cluster
//	Wait      time.Duration // how long the call is delayed
//	Age       time.Duration // age of the evidence
//	Reporters int           // members that have reported the evidence; 0 if unknown
//	Failures  uint64        // failed attempts
//	Outcomes  uint64        // completed attempts
//	Fleet     FleetBudget   // set for decisions about tokens
type Decision = coord.Decision

// DecisionKind identifies what a Decision is about.
type DecisionKind = coord.DecisionKind

// The kinds of decision.
const (
	DecisionRetriesOff   DecisionKind = "retries_off"   // the call gets no retry
	DecisionSharedPause  DecisionKind = "shared_pause"  // its retry waits for a cluster-wide pause
	DecisionOutageWait   DecisionKind = "outage_wait"   // it backs off unsent; the shared breaker is open
	DecisionTokenGranted DecisionKind = "token_granted" // the fleet's budget pays for its retry
	DecisionTokenDenied  DecisionKind = "token_denied"  // the fleet's budget has no token for its retry
	DecisionEjected      DecisionKind = "ejected"       // it is redirected from an ejected outlier
)

// notifyDecision calls the Decided hook for a decision about the endpoint.
func (c *Call) notifyDecision(ctx context.Context, kind DecisionKind, endpoint string, wait time.Duration) {
	h, b := c.policy.Hooks.Decided, c.policy.Budget
	if h == nil || b == nil {
		return
	}
	var d Decision
	if kind == DecisionTokenGranted || kind == DecisionTokenDenied {
		d.Fleet, _, _ = b.budget.FleetStats(clock.Now())
		d.Age, d.Reporters = d.Fleet.Age, d.Fleet.Members
	} else if d = b.coordinator.Explain(endpoint); d.Endpoint == "" && kind == DecisionRetriesOff {
		return // the decision was local
	}
	d.Kind, d.Service, d.Wait = kind, b.service, wait
	h(ctx, d)
}

// borrow gets the token for a retry from the fleet. It waits for the aggregators for up to limit,
// and reports whether that wait has timed out.
func (b *Budget) borrow(ctx context.Context, want budget.Retry, limit time.Duration) (t budget.Token, ok, timedOut bool) {
	var timeout <-chan time.Time
	for {
		if t, ok = b.budget.Take(clock.Now(), want, rand.Float64()); ok {
			return t, true, false
		}
		responded := b.budget.Request(clock.Now(), want)
		if responded == nil {
			return t, false, false
		}
		if timeout == nil {
			timeout = time.After(limit)
		}
		select {
		case <-responded:
		case <-timeout:
			return t, false, true
		case <-ctx.Done():
			return t, false, false
		}
	}
}

// fleetToken gets the token for a retry from the fleet, or from the reserve if the aggregators do not
// respond.
func (c *Call) fleetToken(ctx context.Context, t *attempts.Terms, plan *retryPlan) (budget.Token, bool) {
	b := c.policy.Budget
	if ctx.Err() != nil || t.HasEnded() || b.retriesOff() {
		return budget.Token{}, false
	}
	token, ok, timedOut := b.borrow(ctx, plan.request, min(maxTokenWait, timeRemaining(ctx, plan.to.Latency)/2))
	switch {
	case ok:
		return token, true
	case timedOut:
		return b.budget.TakeReserve(clock.Now(), plan.request)
	}
	return c.awaitToken(ctx, t, plan)
}

// payFromFleet pays for a retry whose backoff has ended, and for which the budget had no token
// before. If it returns false, it has set c.stop.
func (c *Call) payFromFleet(ctx context.Context, terms *attempts.Terms, plan *retryPlan) bool {
	b, want, to := c.policy.Budget, plan.request, plan.to
	began := clock.Now()
	t, ok := c.fleetToken(ctx, terms, plan)
	plan.tokenWait = clock.Now() - began
	switch {
	case ok:
		c.attempts.Paid(t)
		return true
	case ctx.Err() != nil || terms.HasEnded():
		c.stop = contextError(ctx)
	case b.retriesOff():
		c.stop = ErrRetriesOff
		c.notifyDecision(ctx, DecisionRetriesOff, to.Endpoint, plan.tokenWait)
	default:
		b.budget.Deny(want)
		c.notifyDecision(ctx, DecisionTokenDenied, to.Endpoint, plan.tokenWait)
		c.stopExhausted(to)
	}
	return false
}

// report sends the outcome of an attempt of Do or Value to the cluster. ctx is the caller's
// context.
func (c *Call) report(ctx context.Context, err error, took time.Duration) {
	b, p := c.policy.Budget, c.policy
	if b == nil || !b.reports || err != nil && (ctx.Err() != nil || attempts.Rejected(err) || errors.Is(err, context.Canceled)) {
		return
	}
	at := coord.Attempt{Number: c.Try(), Took: took, Timeout: p.AttemptTimeout}
	if err != nil {
		at.Pushback, at.Failed = p.classifyByMarks(err) // a permanent error shows a working server
		at.TimedOut = errors.Is(err, context.DeadlineExceeded)
	}
	b.coordinator.Attempted(at)
}
