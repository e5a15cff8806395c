package failover

import (
	"cmp"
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

// respondingWithin is how recent a success must be for an endpoint whose responses all exceed the
// target latency to count as busy rather than unavailable.
const respondingWithin = 500 * time.Millisecond

// condition reduces the endpoint's detectors to what a call with the given attempt timeout needs to
// know.
func (t *target) condition(timeout time.Duration) call.Condition {
	a, limiter, now := t.Advice(), t.LimiterState(), clock.Now()
	return call.Condition{
		Latency: t.Latency.Value(), Pushback: a.Pushback(now), ExpectedHang: t.ExpectedHang(),
		Silent:       !t.Responses.SucceededWithin(cmp.Or(timeout, coord.DefaultAttemptTimeout)/2, now),
		Responding:   t.Responses.SucceededWithin(respondingWithin, now),
		Unresponsive: limiter.Unresponsive, HighBaseline: limiter.HighBaseline, Overloaded: a.Coordinated() && a.Degraded(),
		Unreached: t.Unreached(), Clean: t.Streak.Clean(), Accepts: t.Accepts(), RetriesOff: a.RetriesOff != nil,
		Busy: limiter.InFlight > 0, MaySwitch: t.group.switcher != nil, Settled: a.Scripted,
	}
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
	return slices.ContainsFunc(r.targets, func(t *target) bool { return !t.disabled && t.Clean() })
}

// anyMayRecover reports whether any endpoint fails in a way that waiting can cure.
func (r *endpointTable) anyMayRecover() bool {
	return slices.ContainsFunc(r.targets, func(t *target) bool { return !t.disabled && !t.Clean() && !t.LastError(clock.Now()).Hopeless })
}
