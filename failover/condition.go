package failover

import (
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// This file describes the endpoints to package call, which decides what follows a failure.

// readCondition fills c with what the call needs to know about t.
func (l *retryLoop) readCondition(now time.Duration, t *target, c *call.Condition) {
	var facts evidence.Facts
	t.Shared.Gather(now, t.Advice(), &t.Evidence, &facts)
	if l.WatchesBreaker() {
		facts.Breaker = t.StateAt(facts.Advice, now)
	}
	c.Set(&facts, l.Limits.Timeout)
	c.MaySwitch = t.group.switcher != nil
	c.Confined = l.confined()
}

// readExpectedHang completes c for the result r. It takes a lock, which few results need.
func (t *target) readExpectedHang(now time.Duration, r *attempts.Result, c *call.Condition) {
	if c.WouldHang(r) {
		c.ExpectedHang = t.Evidence.ExpectedHang(now)
	}
}

// readView fills l.View with the balancer's proposal in l.step, and the state of the endpoint of a retry.
func (l *retryLoop) readView(ctx context.Context) {
	v := &l.View
	v.Endpoints = len(l.table.targets)
	v.Closed = l.group.closed.Load()
	v.AnyHealthy = l.table.anyHealthy()
	if l.Last.Mark.Throttled && len(l.table.targets) > 1 {
		l.lastResort = l.table.lastResortAfter429(clock.Now())
		v.LastResort = l.lastResort >= 0
	}
	switch {
	case l.step.For == balancer.TakeOver:
		v.Next = call.TakeOver
	case l.step.Do == balancer.Send:
		v.Next = call.Elsewhere
	case l.step.Do == balancer.Retry:
		next := l.course.Next(&l.table.Table, l.table)
		v.Next, v.Route = call.Again, l.table.retryRoute(next.At)
		v.Moves, v.Failover = next.Moves, next.Failover
		if next.At >= 0 { // Otherwise no endpoint can take the retry.
			v.Moves = v.Moves && !l.pauses.holds(l.table.targets[next.At])
			v.Pause = l.pauseBeforeRetry(ctx, l.table.targets[next.At])
			l.checkRetryAt(ctx, l.table.targets[next.At], &v.Route)
		}
	}
}

// checkRetryAt completes the route of a retry at t. If t would reject the retry, that may give the
// call a reason to wait.
func (l *retryLoop) checkRetryAt(ctx context.Context, t *target, to *call.Route) {
	if to.Off == nil && !l.Last.TimedOut {
		return // Nothing speaks against the retry.
	}
	var c call.Condition
	now := clock.Now()
	l.readCondition(now, t, &c)
	if c.TimedOutWhileSlow(&l.Last) {
		to.Mode, to.Off = inspect.RetryNone, t.NoRetry()
	}
	if r := attempts.Classify(ctx, to.Off, false, nil); r.Err != nil && (l.Reason == 0 || r.OpenFor > 0) {
		t.readExpectedHang(now, &r, &c)
		l.Rejected(&l.Limits, &r, &c)
	}
}

// anyHealthy reports whether the latest attempts at any endpoint have succeeded.
func (r *endpointTable) anyHealthy() bool {
	return slices.ContainsFunc(r.targets, func(t *target) bool { return !t.disabled && t.Evidence.Clean() })
}

// anyMayRecover reports whether any endpoint fails in a way that waiting can cure.
func (r *endpointTable) anyMayRecover() bool {
	return slices.ContainsFunc(r.targets, func(t *target) bool { return !t.disabled && !t.Evidence.Clean() && !t.LastError(clock.Now()).Hopeless })
}
