package call

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

const (
	// maxTokenWait is how long a retry waits for the aggregators to grant it a token. After that it
	// uses the budget's own reserve. maxHedgeTokenWait is the same for a hedge, which is then not
	// sent.
	maxTokenWait      = 250 * time.Millisecond
	maxHedgeTokenWait = 20 * time.Millisecond

	// keepTryingProbeInterval is how long a process must have made no attempt in a shared outage
	// before a call with KeepTrying makes one.
	keepTryingProbeInterval = time.Second
)

// Budget is a retry budget with its connection to the cluster.
type Budget struct {
	*budget.Budget
	Shared      coord.Service
	Coordinator coord.Coordinator
	LastFailure atomic.Int64 // when an attempt of retry.Do last failed or began to probe
}

// Core returns the budget's decision code, or nil if b is nil.
func (b *Budget) Core() *budget.Budget {
	if b == nil {
		return nil
	}
	return b.Budget
}

// Earn reports the first attempt of a call, which earns a fraction of a token. If the call is made
// within another retry, it costs a token instead: to the endpoint it is a retry too.
func (b *Budget) Earn(c *Count, mode inspect.RetryMode, inRetry bool) {
	switch {
	case b == nil || !c.Earns():
	case inRetry:
		b.NestedFirstAttempt(clock.Now(), mode)
	case !b.FirstAttemptFast(mode):
		b.FirstAttempt(clock.Now(), mode)
	}
}

// outage returns View.DownSince and View.Down.
func (b *Budget) outage() (since time.Duration, down bool) {
	if b == nil {
		return 0, false
	}
	since, down = b.Coordinator.Outage()
	return since, down && !b.Coordinator.Explain("").Operator
}

// claimProbe reports whether the caller may make the next probe of this process in a shared outage.
func (b *Budget) claimProbe(now time.Duration) bool {
	last := b.LastFailure.Load()
	return now-time.Duration(last) >= keepTryingProbeInterval && b.LastFailure.CompareAndSwap(last, int64(now))
}

// borrow gets the token for a retry from the fleet. It waits for the aggregators for up to limit,
// and reports whether that wait has timed out.
func (b *Budget) borrow(ctx context.Context, want budget.Retry, limit time.Duration) (t budget.Token, ok, timedOut bool) {
	var timeout <-chan time.Time
	for {
		if t, ok = b.Take(clock.Now(), want, random.Float64()); ok {
			return t, true, false
		}
		responded := b.Request(clock.Now(), want)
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

// Wanted describes the retry that a token is needed for. nested says that the call is made within
// another retry.
func (s *State) Wanted(v *View, nested bool) budget.Retry {
	return budget.Retry{Mode: min(v.Mode, inspect.RetryRatio), Nested: nested, Failover: v.Failover, AfterTimeout: s.Last.TimedOut || s.Last.Late}
}

// Pay takes the token for a retry from the local bucket. If it has none, Pay sets Denied. It
// returns false unless the retry is paid for, or the fleet may still pay. random is uniform in [0,
// 1).
func (s *State) Pay(now time.Duration, b *budget.Budget, want budget.Retry, random float64) bool {
	if s.Denied == nil && want.AfterTimeout && b.SuppressesTimeouts(now, s.At.LongTail) {
		s.Denied = errRepeatedTimeouts
		return false
	}
	token, ok := b.Take(now, want, random)
	if !ok {
		s.Denied = ErrBudgetExhausted
		if s.Reason == 0 && s.mayBeLost { // So many requests were lost that they are an outage's backlog.
			s.Reason = inspect.WaitUnavailable
		}
		return b.Pooled()
	}
	s.Token, s.Denied = token, nil
	return true
}

// payLocally is Pay for the next attempt, unless that is free. payFromFleet completes the payment.
func (l *Loop) payLocally(now time.Duration, v *View) bool {
	b := l.Policy.Budget
	if b == nil {
		return true
	}
	if l.Sent == 0 {
		return true // This is still the first attempt.
	}
	return l.Pay(now, b.Budget, l.Wanted(v, l.Terms.InRetry()), random.Float64())
}

// payAtOnce takes the token for a retry that has already waited, and reports whether there was one.
func (l *Loop) payAtOnce(ctx context.Context, v *View, held time.Duration) bool {
	if !l.payLocally(clock.Now(), v) {
		return false
	}
	return l.payFromFleet(ctx, v, held)
}

// payFromFleet asks the fleet for a token if the local bucket had none, and reports whether the retry
// is paid for. held is how long the call has waited for one before.
func (l *Loop) payFromFleet(ctx context.Context, v *View, held time.Duration) bool {
	if b := l.Policy.Budget; l.Denied != nil {
		if b.InOutage() || b.Shared.Mode() == inspect.RetryNone {
			l.Denied, l.Deferable = ErrRetriesOff, false
			return false
		}
		began, want := clock.Now(), l.Wanted(v, l.Terms.InRetry())
		token, ok, timedOut := b.borrow(ctx, want, min(maxTokenWait, (v.remaining()-(began-v.Now))/2))
		if timedOut {
			token, ok = b.TakeReserve(clock.Now(), want)
		}
		if !ok {
			mayAskAgain := l.Limits.TokenWait > 0 && !timedOut
			if mayAskAgain && !l.Deferable {
				l.Deferable = b.MayDefer(clock.Now())
			}
			return false
		}
		l.Token, l.Denied = token, nil
		held += clock.Now() - began
	}
	if l.Token.Source() == budget.Borrowed {
		l.notify(ctx, inspect.DecisionTokenGranted, v.Endpoint, held)
	}
	return true
}

// payPerSecond charges an attempt by KeepTrying to the limit per second, and reports whether that has
// room for it. The attempt must not depend on earned tokens alone: a process whose calls are all
// waiting earns none, so they would wait for ever.
func (l *Loop) payPerSecond(ctx context.Context, v *View) bool {
	b := l.Policy.Budget
	if b == nil || b.PerSecond() == 0 {
		return true
	}
	if l.Sent == 0 {
		return true // This is still the first attempt.
	}
	if b.Pooled() { // The fleet's tokens go where the demand is, so they come before an equal share.
		token, ok, _ := b.borrow(ctx, l.Wanted(v, l.Terms.InRetry()), min(maxTokenWait, v.remaining()/2))
		if ok {
			l.Token = token
			return true
		}
	}
	return b.TakeSpare(clock.Now())
}

// reportWithheld tells the cluster and the hook of a retry that was not made for the given reason.
func (l *Loop) reportWithheld(ctx context.Context, why error, v *View, held time.Duration) {
	switch b := l.Policy.Budget; {
	case b == nil || why == nil:
	case l.denials > 1: // The same resend has been reported before.
	case why == ErrBudgetExhausted:
		b.Shared.Denied(v.Endpoint)
		if b.Pooled() {
			b.Deny(l.Wanted(v, l.Terms.InRetry()))
			l.notify(ctx, inspect.DecisionTokenDenied, v.Endpoint, held)
		}
	case why == ErrRetriesOff:
		l.notify(ctx, inspect.DecisionRetriesOff, v.Endpoint, held)
	case errors.Is(why, v.Off): // the endpoint accepts no retries
		b.Shared.Held(v.Endpoint)
	}
}

// notify calls the hook for a decision of the cluster about the endpoint.
func (l *Loop) notify(ctx context.Context, kind inspect.DecisionKind, endpoint string, wait time.Duration) {
	h, b := l.Policy.OnDecided, l.Policy.Budget
	if h == nil || b == nil {
		return
	}
	var d inspect.Decision
	if kind == inspect.DecisionTokenGranted || kind == inspect.DecisionTokenDenied {
		d.Fleet, _, _ = b.FleetStats(clock.Now())
		d.Age, d.Reporters = d.Fleet.Age, d.Fleet.Members
	} else if d = b.Coordinator.Explain(endpoint); d.Endpoint == "" && kind == inspect.DecisionRetriesOff {
		return // the decision was local
	}
	d.Kind = kind
	d.Service = l.Policy.Service
	d.Wait = wait
	h(ctx, d)
}
