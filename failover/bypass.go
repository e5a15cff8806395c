package failover

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// This file keeps calls away from a failing endpoint while another one is healthy. Package probing
// decides which calls may probe it nevertheless.

// untimedProbeTimeout limits the probe of an unresponsive endpoint if the call has neither an
// AttemptTimeout nor a deadline.
const untimedProbeTimeout = 10 * time.Second

// probeSchedule is a probing.Schedule with its lock.
type probeSchedule struct {
	mu sync.Mutex
	probing.Schedule
}

// withSchedule calls f with the endpoint's schedule, which exists only while attempts fail.
func (s *endpointStats) withSchedule(f func(*probing.Schedule)) {
	p := s.probes.Load()
	for ; p == nil; p = s.probes.Load() {
		s.probes.CompareAndSwap(nil, new(probeSchedule))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if f(&p.Schedule); p.Idle() {
		s.probes.CompareAndSwap(p, nil)
	}
}

// setCheckFailing records whether the endpoint fails its health check. When it passes again, a call
// may probe it, but only that call's success closes the breaker.
func (s *endpointStats) setCheckFailing(failing bool) {
	if s.checkFailing.Swap(failing) && !failing && s.MinOpen() == 0 {
		s.withSchedule((*probing.Schedule).Expedite)
		s.Hasten(true)
	}
}

// mayBeFailing is the cheap test that spares healthy calls the rest of this file.
func (t *target) mayBeFailing() bool {
	return t.hasOthers && (t.probes.Load() != nil || t.checkFailing.Load() || t.Advice().Outage.Down())
}

// healthy reports whether the endpoint can be expected to serve calls, apart from its capacity.
func (t *target) healthy() bool {
	is := !t.disabled && !t.checkFailing.Load() && !t.RecentlyUnreached() && t.Accepts()
	if is && t.probes.Load() != nil {
		t.withSchedule(func(s *probing.Schedule) { is = s.Healthy(clock.Now()) })
	}
	return is
}

// anyOther reports whether f holds for another endpoint of the group.
func (s *endpointStats) anyOther(f func(*target) bool) bool {
	return slices.ContainsFunc(s.group.table.Load().targets, func(t *target) bool { return t.endpointStats != s && f(t) })
}

// HasAlternative implements health.Group.
func (s *endpointStats) HasAlternative() bool {
	return s.anyOther(func(t *target) bool { return t.healthy() && t.hasSpareCapacity() })
}

// excludedByCheck reports whether the endpoint gets no calls because it fails its health check.
func (t *target) excludedByCheck() bool {
	return t.checkFailing.Load() && !t.Advice().Overridden() && t.anyOther((*target).healthy)
}

// bypass returns the rejection of an attempt that should go to another endpoint than t. Otherwise
// it returns the timeout for the attempt, which may be shorter than the given one.
func (t *target) bypass(ctx context.Context, terms *attempts.Terms, timeout time.Duration) (time.Duration, error) {
	if t.excludedByCheck() {
		return 0, &breaker.OpenError{Service: t.group.service, Endpoint: t.Name, Source: breaker.SourceLocal, HealthCheck: true}
	}
	a, now := t.Advice(), clock.Now()
	if a.Overridden() || t.MinOpen() > 0 || t.Shared.WatchOnly() || t.MayNest(terms, now) {
		return timeout, nil
	}
	kind, shared := t.kindOf(terms), t.Shared.InOutage(now, a)
	var admitted, unresponsive bool
	t.withSchedule(func(s *probing.Schedule) {
		s.Follow(now, a, shared, random.Float64)
		admitted, unresponsive = s.Admits(now, kind, a.FleetSize), s.Unresponsive()
	})
	switch {
	case admitted && (!unresponsive || kind == probing.Unrepeatable || terms.LongLived()), !t.HasAlternative():
		return timeout, nil
	case admitted:
		return t.probeTimeout(ctx, timeout), nil
	case shared:
		return 0, &breaker.OpenError{Service: t.group.service, Endpoint: t.Name, Source: breaker.SourceCluster, Outage: true, Age: now - a.AsOf, Evidence: a.Evidence}
	}
	st := t.breaker.Status()
	return 0, &breaker.OpenError{Service: t.group.service, Endpoint: t.Name, Source: breaker.SourceLocal, Age: st.Age, Evidence: st.Evidence}
}

// probeTimeout returns a timeout that leaves the call time for an attempt at another endpoint.
func (t *target) probeTimeout(ctx context.Context, timeout time.Duration) time.Duration {
	if timeout > 0 {
		return timeout
	}
	timeout = untimedProbeTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	for _, e := range t.group.table.Load().targets { // a shorter one could hide the recovery
		timeout = max(timeout, 2*e.Responses.Tail())
	}
	return timeout
}

func (t *target) kindOf(terms *attempts.Terms) probing.Kind {
	if !terms.MayRepeat() || t.group.singleAttempt(terms) {
		return probing.Unrepeatable
	}
	return probing.Repeatable
}

// recordForProbing passes the outcome of an attempt to the endpoint's schedule. goesOn says whether
// its call may make another attempt.
func (t *target) recordForProbing(terms *attempts.Terms, at *health.Attempt, goesOn bool) {
	switch kind := t.kindOf(terms); at.Outcome {
	case model.Neutral:
	case model.Success:
		t.withSchedule(func(s *probing.Schedule) { s.Succeeded(at.Start, kind) })
	default:
		f := probing.Failure{
			Kind: kind, TimedOut: at.Outcome == model.Slow, EndsCall: !goesOn,
			Opened: t.State() != breaker.Closed.String(), OwnRule: t.group.current().ownBreakerRule(),
		}
		t.withSchedule(func(s *probing.Schedule) { s.Failed(at.Ended, f) })
	}
}
