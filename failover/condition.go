package failover

import (
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// This file describes the endpoints to package call, which decides what follows a failure.

// condition returns what a call with the given attempt timeout needs to know about the endpoint.
func (t *target) condition(timeout time.Duration) call.Condition {
	facts := t.Facts(clock.Now())
	c := call.ConditionOf(&facts, timeout)
	c.ExpectedHang = t.Evidence.ExpectedHang(facts.Now)
	c.MaySwitch = t.group.switcher != nil
	return c
}

// view returns the balancer's proposal in l.step, with the state of the endpoint of a retry.
func (l *retryLoop) view(ctx context.Context) call.View {
	v := call.View{Endpoints: len(l.targets), AnyHealthy: l.anyHealthy()}
	switch {
	case l.step.For == balancer.TakeOver:
		v.Next = call.TakeOver
	case l.step.Do == balancer.Send:
		v.Next = call.Elsewhere
	case l.step.Do == balancer.Retry:
		next := l.course.Next(&l.Table, l.endpointTable)
		v.Next, v.Route = call.Again, l.retryRoute(next.At)
		v.Moves, v.Failover = next.Moves, next.Failover
		if next.At >= 0 {
			v.Moves = v.Moves && !l.pauses.holds(l.targets[next.At])
			l.checkRetryAt(ctx, l.targets[next.At], &v.Route)
		}
	}
	return v
}

// checkRetryAt completes the route of a retry at t. If t would reject the retry, that may give the
// call a reason to wait.
func (l *retryLoop) checkRetryAt(ctx context.Context, t *target, to *call.Route) {
	c := t.condition(l.Limits.Timeout)
	if c.TimedOutWhileSlow(&l.Last) {
		to.Mode, to.Off = coord.RetryNone, t.NoRetry()
	}
	if r := attempts.Classify(ctx, to.Off, false, nil); r.Err != nil && (l.Reason == 0 || r.Configured) {
		l.Rejected(&l.Limits, &r, c)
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
