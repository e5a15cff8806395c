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

// This file decides on which terms a call waits: for how long, and how often it may be sent again.

const (
	// maxThrottledAttempts is how often a call is sent while the server throttles it and serves
	// others. For other failures the usual number of attempts applies.
	maxThrottledAttempts = 10

	// maxSlowAttempts is the same for a call that times out at an endpoint whose usual latency is
	// close to the timeout. Further attempts would mostly add load.
	maxSlowAttempts = 3

	// maxTimedOutAttempts is the same for a call that times out while other requests succeed in their
	// usual time. It may be one that never finishes in time, and each attempt occupies the server.
	maxTimedOutAttempts = 2

	// latencyMargin is the multiple of the latency that a wait leaves before the deadline, so that
	// a last attempt can succeed.
	latencyMargin = 2

	// deadlineMargin is added to that, so that the call ends with its own error and not the context's.
	deadlineMargin = 25 * time.Millisecond

	// firstProbeDelay is the base of a call's exponential backoff as a probe, unless the program has
	// set a longer one.
	firstProbeDelay = 500 * time.Millisecond

	// maxProbeDelay is where that backoff ends. It spreads the return of replicas that each have
	// only one or two waiting calls, which no single queue can pace.
	maxProbeDelay = 4 * time.Second

	// saturatedProbeDelay replaces the base at a server that is full, where each rejection costs capacity.
	saturatedProbeDelay = 4 * time.Second
)

// maxDuration keeps the sum of a clock reading and a configured duration from overflowing.
const maxDuration = 100 * 365 * 24 * time.Hour

// waitRequest returns what the call asks of the queue, and false if it may not wait.
func (l *retryLoop) waitRequest(ctx context.Context, now time.Duration, ran bool) (r waitqueue.Request, ok bool) {
	k := l.waiter
	if k.reason == 0 || l.terms.FailFast || ctx.Err() != nil || !l.mayResend(ctx) {
		return r, false
	}
	r = waitqueue.Request{Reason: k.reason, Class: int(l.terms.Priority.Class), Unrepeatable: !l.terms.MayRepeat() || l.terms.Max(2) == 1}
	r.Late, r.Resent = k.late, l.sentErr != nil
	r.Swap, k.swap = k.swap, false
	since := cmp.Or(k.since, now)
	switch {
	case k.awaited:
		r.Until, r.Exempt = since+min(l.config.Await, maxDuration), true
	case k.untimed > 0:
		r.Until, r.Exempt, r.NewestFirst = since+min(k.untimed, maxDuration), true, true
	case l.config.mayWait(l.terms):
		r.Until = since + min(l.config.maxWait(), maxDuration)
	default:
		return r, false
	}
	if deadline, limited := ctx.Deadline(); limited {
		left := min(time.Until(deadline), maxDuration)
		last := now + left - latencyMargin*k.at.Latency.Value() - deadlineMargin
		if last <= now && ran { // the last attempt has failed fast, so there is time for a riskier one
			last += k.at.Latency.Value()
		}
		if !k.awaited && l.terms.ByClient(deadline) {
			// The client that has set the deadline must get the answer before it seems late, or it
			// would take this process for the slow one. It seems late after half of the time.
			last = min(last, since+(now+left-since)/5*2)
		}
		r.Until, r.LastChance, r.Deadline = min(r.Until, last), last <= r.Until, now+left
	}
	if ran {
		pause, ok := l.pushbackDelay()
		if !ok {
			return r, false
		}
		pause = max(pause, l.overloadDelay(r.Until-now))
		if pause = max(pause, k.at.breaker.Pushback()); pause > 0 {
			// The jitter keeps the replicas from returning in the same instant.
			r.NotBefore = now + pause + rand.N(max(min(pause/4, (r.Until-now-pause)/2), 0)+1)
		}
	}
	r.ProbeAt = max(now+l.probeDelay(ran, r.Until-now), k.stalledUntil)
	return r, true
}

// overloadDelay returns how long a call pauses after a timeout that load has caused, because the server
// still works on the abandoned attempt. left is how long the call may wait.
func (l *retryLoop) overloadDelay(left time.Duration) time.Duration {
	k, timeout := l.waiter, l.terms.Limit(l.config.Retry.AttemptTimeout)
	switch n := min(l.reachedServer-k.excused, budget.GrantedAttempts); {
	case k.at.timedOutWhileSlow(l.sentErr): // only the end of the slowness helps, so a shorter pause is of no use
		return 2 * min(timeout, maxDuration/2)
	case k.reason == waitqueue.Limited && n > 1:
		return min(min(timeout, left)<<(n-2), left/2)
	}
	return 0
}

// mayResend reports whether the call may be sent again after a wait, if it has been sent at all.
func (l *retryLoop) mayResend(ctx context.Context) bool {
	k, err := l.waiter, l.sentErr
	if err == nil {
		return true
	}
	if !l.checkpoint.MayDivert(ctx, err) {
		return false
	}
	if most := l.maxAttempts(); most != 0 && l.reachedServer >= max(most, 1) {
		return false
	}
	if l.reachedServer == 0 {
		return true
	}
	most := budget.GrantedAttempts
	switch {
	case k.reason == waitqueue.Throttled:
		most = maxThrottledAttempts
	case k.at.timedOutWhileSlow(err):
		most = maxSlowAttempts
	case k.reason == waitqueue.Limited && timedOut(err) && !k.at.clusterSeesOverload():
		most = maxTimedOutAttempts
	}
	return l.reachedServer-k.excused < most && k.at.Advice().RetriesOff == nil
}

// maxAttempts returns the limit on attempts that the program has set, or 0 if there is none.
func (l *retryLoop) maxAttempts() int { return l.terms.Max(l.config.Retry.MaxAttempts) }

// pushbackDelay returns the pause for which the server has asked the call, and false if that is longer than
// Policy.MaxRetryAfter.
func (l *retryLoop) pushbackDelay() (time.Duration, bool) {
	asked, _ := attempts.Pushback(l.sentErr)
	p := &l.config.Retry
	pause, ok := backoff.Backoff{Base: p.BaseDelay, Max: p.MaxDelay, MaxAsked: p.MaxRetryAfter}.LeastWait(max(asked, 0))
	if !ok {
		return 0, false
	}
	return pause, true
}

// probeDelay returns how long the call backs off before it may be a probe. left is how long it may wait.
func (l *retryLoop) probeDelay(ran bool, left time.Duration) time.Duration {
	k, p := l.waiter, &l.config.Retry
	backoff := backoff.Backoff{Base: max(p.BaseDelay, firstProbeDelay), Max: p.MaxDelay}
	n := k.backoffs - 1
	if !ran && k.gated { // the cluster paces the probes
		return 0
	}
	if k.awaited {
		backoff.Base, n = max(p.BaseDelay, minAwaitDelay), k.backoffs
	} else if !ran && !k.released || k.backoffs == 0 {
		return 0
	}
	if ran && timedOut(l.sentErr) && !k.awaited { // the server may still have that attempt in its queue
		backoff.Base = max(backoff.Base, 2*l.terms.Limit(p.AttemptTimeout))
	} else if k.Saturated {
		backoff.Base = max(backoff.Base, saturatedProbeDelay)
	}
	if backoff.Max > 0 {
		backoff.Max = max(backoff.Max, minAwaitDelay)
	} else if !k.awaited {
		backoff.Max = max(2*backoff.Base, maxProbeDelay)
	}
	longest := backoff.Longest(n, 0)
	if most := l.maxAttempts(); most > 0 && !attempts.Unreached(l.sentErr) {
		longest = max(longest, left/time.Duration(max(most-l.reachedServer, 1))) // its attempts must last
	}
	return longest/2 + rand.N(longest/2+1)
}
