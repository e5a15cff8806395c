package failover

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// This file sets the limits of a call's wait: how long it lasts, and how often the call may be
// resent.

const (
	// maxThrottledAttempts is how often a call is sent while the server throttles it and serves
	// others. For other failures the usual number of attempts applies.
	maxThrottledAttempts = 10

	// maxSlowAttempts is how often a call is sent if it times out at an endpoint whose baseline
	// latency is close to the timeout. Further attempts would mostly add load.
	maxSlowAttempts = 3

	// maxTimedOutAttempts is how often a call is sent if it times out while other requests succeed
	// with normal latency. It may never finish in time, and each attempt occupies the server.
	maxTimedOutAttempts = 2

	// latencyMargin is the multiple of the latency that a wait leaves before the deadline, so that
	// a last attempt can succeed.
	latencyMargin = 2

	// deadlineMargin is added to the time that a wait leaves, so that the call ends with its own
	// error and not the context's.
	deadlineMargin = 25 * time.Millisecond

	// firstProbeDelay is the base of a call's exponential backoff as a probe, unless the program has
	// set a longer one.
	firstProbeDelay = 500 * time.Millisecond

	// maxProbeDelay caps the backoff of a probe. The backoff spreads out the return of replicas
	// that each have only one or two waiting calls, which no single queue can pace.
	maxProbeDelay = 4 * time.Second

	// saturatedProbeDelay replaces firstProbeDelay at a saturated server, where each rejection
	// costs capacity.
	saturatedProbeDelay = 4 * time.Second
)

// maxDuration keeps the sum of a clock reading and a configured duration from overflowing.
const maxDuration = 100 * 365 * 24 * time.Hour

// waitRequest returns the call's request to the wait queue, or false if it may not wait.
func (l *retryLoop) waitRequest(ctx context.Context, now time.Duration, ran bool) (r waitqueue.Request, ok bool) {
	w := l.waiter
	if w.reason == 0 || l.terms.FailFast || ctx.Err() != nil || !l.mayResend(ctx) {
		return r, false
	}
	r = waitqueue.Request{Reason: w.reason, Class: int(l.terms.Priority.Class), Unrepeatable: !l.terms.MayRepeat() || l.terms.MaxAttempts(2) == 1}
	r.Late, r.Resent, r.Gated = w.late, l.sentErr != nil, w.gated
	r.Swap, w.swap = w.swap, false
	since := cmp.Or(w.since, now)
	switch {
	case w.awaited:
		r.Until, r.Exempt = since+min(l.config.Await, maxDuration), true
	case w.untimed > 0:
		r.Until, r.Exempt, r.NewestFirst = since+min(w.untimed, maxDuration), true, true
	case l.config.mayWait(l.terms):
		r.Until = since + min(l.config.maxWait(), maxDuration)
	default:
		return r, false
	}
	if deadline, limited := ctx.Deadline(); limited {
		left := min(time.Until(deadline), maxDuration)
		last := now + left - latencyMargin*w.at.Latency.Value() - deadlineMargin
		if last <= now && ran { // the last attempt has failed fast, so there is time for a riskier one
			last += w.at.Latency.Value()
		}
		if !w.awaited && l.terms.IsClientDeadline(deadline) {
			// The client that set the deadline has a target latency of half its timeout. Respond
			// before that, or its concurrency limit would take this process for the slow one.
			last = min(last, since+(now+left-since)/5*2)
		}
		r.Until, r.LastChance, r.Deadline = min(r.Until, last), last <= r.Until, now+left
	}
	if ran {
		delay, ok := l.pushbackDelay()
		if !ok {
			return r, false
		}
		delay = max(delay, l.overloadDelay(r.Until-now))
		if delay = max(delay, w.at.breaker.Pushback()); delay > 0 {
			// The jitter keeps the replicas from returning in the same instant.
			r.NotBefore = now + delay + rand.N(max(min(delay/4, (r.Until-now-delay)/2), 0)+1)
		}
	}
	r.ProbeAt = max(now+l.probeDelay(ran, r.Until-now), w.stalledUntil)
	ownBackoff := l.config.Retry.BaseDelay > 0 || l.maxAttempts() > 0 || w.awaited
	r.MayHurry = !ownBackoff && !w.gated && w.stalledUntil <= now
	return r, true
}

// overloadDelay returns how long a call backs off after a timeout under load, because the server is
// still working on the abandoned attempt. left is how long the call may wait.
func (l *retryLoop) overloadDelay(left time.Duration) time.Duration {
	w, timeout := l.waiter, l.terms.AttemptTimeout(l.config.Retry.AttemptTimeout)
	switch n := min(l.reachedServer-w.excused, budget.CreditMaxAttempts); {
	case w.at.timedOutWhileSlow(l.sentErr): // a shorter delay would find the endpoint just as slow
		return 2 * min(timeout, maxDuration/2)
	case w.reason == waitqueue.Limited && n > 1:
		return min(min(timeout, left)<<(n-2), left/2)
	}
	return 0
}

// mayResend reports whether the call may be sent again after a wait, if it has been sent at all.
func (l *retryLoop) mayResend(ctx context.Context) bool {
	w, err := l.waiter, l.sentErr
	if err == nil {
		return true
	}
	if !l.checkpoint.MayDivert(ctx, err) {
		return false
	}
	if limit := l.maxAttempts(); limit != 0 && l.reachedServer >= max(limit, 1) {
		return false
	}
	if l.reachedServer == 0 {
		return true
	}
	limit := budget.CreditMaxAttempts
	switch {
	case w.reason == waitqueue.Throttled:
		limit = maxThrottledAttempts
	case w.at.timedOutWhileSlow(err):
		limit = maxSlowAttempts
	case w.reason == waitqueue.Limited && timedOut(err) && !w.at.clusterSeesOverload():
		limit = maxTimedOutAttempts
	}
	return l.reachedServer-w.excused < limit && w.at.Advice().RetriesOff == nil
}

// maxAttempts returns the limit on attempts that the program has set, or 0 if there is none.
func (l *retryLoop) maxAttempts() int { return l.terms.MaxAttempts(l.config.Retry.MaxAttempts) }

// pushbackDelay returns the delay that the server has requested, or false if it exceeds
// Policy.MaxRetryAfter.
func (l *retryLoop) pushbackDelay() (time.Duration, bool) {
	asked, _ := attempts.Pushback(l.sentErr)
	p := &l.config.Retry
	delay, ok := backoff.Backoff{Base: p.BaseDelay, Max: p.MaxDelay, MaxRetryAfter: p.MaxRetryAfter}.MinDelay(max(asked, 0))
	if !ok {
		return 0, false
	}
	return delay, true
}

// probeDelay returns how long the call backs off before it may be a probe. left is how long it may
// wait.
func (l *retryLoop) probeDelay(ran bool, left time.Duration) time.Duration {
	w, p := l.waiter, &l.config.Retry
	backoff := backoff.Backoff{Base: max(p.BaseDelay, firstProbeDelay), Max: p.MaxDelay}
	n := w.backoffs - 1
	if !ran && w.gated { // the cluster paces the probes
		return 0
	}
	if w.awaited {
		backoff.Base, n = max(p.BaseDelay, minAwaitDelay), w.backoffs
	} else if !ran && !w.released || w.backoffs == 0 {
		return 0
	}
	if ran && timedOut(l.sentErr) && !w.awaited { // the server may still have that attempt in its queue
		backoff.Base = max(backoff.Base, 2*l.terms.AttemptTimeout(p.AttemptTimeout))
	} else if w.Saturated {
		backoff.Base = max(backoff.Base, saturatedProbeDelay)
	}
	if backoff.Max > 0 {
		backoff.Max = max(backoff.Max, minAwaitDelay)
	} else if !w.awaited {
		backoff.Max = max(2*backoff.Base, maxProbeDelay)
	}
	longest := backoff.Longest(n, 0)
	if limit := l.maxAttempts(); limit > 0 && !attempts.Unreached(l.sentErr) {
		longest = max(longest, left/time.Duration(max(limit-l.reachedServer, 1))) // spread its attempts over the wait
	}
	return longest/2 + rand.N(longest/2+1)
}
