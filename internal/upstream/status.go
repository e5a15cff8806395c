package upstream

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// This file is the source of the state of endpoints and services. Breaker.Status, Group.Explain, the
// log, incident records, metrics and the console read it, and derive no state of their own.

// Status returns what the callers of the service experience, with the status of each endpoint in
// use. It takes the locks of all endpoints, so it is not for the request path.
func (s *Service) Status(now time.Duration) model.ServiceStatus {
	st := model.ServiceStatus{Service: s.name, Waiting: s.QueueStatus().Waiting}
	all := s.Endpoints()
	st.Endpoints = make([]model.EndpointStatus, 0, len(all))
	for _, e := range all {
		if e.InUse() {
			st.Endpoints = append(st.Endpoints, e.Status(now))
		}
	}
	var failed model.FailedAttempts
	st.Calls, failed, st.Window = s.calls.recent(now)
	if !s.Overcounts() {
		st.RecentFailures = s.calls.recentFailures(now)
	}
	st.Conclude(failed)
	return st
}

// Status returns the endpoint's fault, which attempts may be sent to it, and the source of that
// decision. In shadow mode it describes what this process does, not what the cluster advises.
func (e *Endpoint) Status(now time.Duration) model.EndpointStatus {
	if e == nil {
		return model.EndpointStatus{Restriction: noAdvice.Restriction(model.LocalState{Breaker: model.StateClosed, AdmitRatio: 1})}
	}
	a, w, ejected := e.Advice(), e.LimiterState(now), e.Ejection(now)
	e.mu.Lock()
	e.collectPresent()
	e.countOutcomes(now)
	recent := e.recent
	e.mu.Unlock()

	st := model.EndpointStatus{
		Name: e.name, Restriction: e.Restriction(now, a, w, e.Breaker()),
		Ejected: ejected.Share > 0, Serving: recent.serving(now),
	}
	if p := lastReported(e, func(u *User) *model.Place { return u.place.Load() }); p != nil {
		st.Spare = p.Spillover
	}
	if w.InFlight == 0 && !recent.failedLately(now) {
		w.Unresponsive, w.NoRetry = false, false // the limiter learns of a recovery only from the next attempt
	}
	st.Cause = cause(st.Restriction, a, &w, &ejected, recent.cause(now))
	if st.Ejected && !st.Restricted() {
		st.DecidedBy = ejected.Source
	}
	return st
}

// Restriction returns which attempts may be sent under the advice a, the limiter state w, and the
// given state of the local breaker. It is valid on a nil Endpoint.
func (e *Endpoint) Restriction(now time.Duration, a *model.Advice, w limiter.State, breaker string) model.Restriction {
	return cmp.Or(a, noAdvice).Restriction(model.LocalState{Breaker: breaker, AdmitRatio: w.AdmitRatio, Unresponsive: w.NoRetry, InOutage: e.InOutage(now, a)})
}

// cause returns what is wrong with an endpoint. own is what this process's latest attempts suggest.
func cause(r model.Restriction, a *model.Advice, w *limiter.State, ejected *model.Avoidance, own model.Cause) model.Cause {
	throttled := a.ReplacesBreaker() && a.AdmitRatio < model.AdmitAll
	switch {
	case r.DecidedBy == model.SourceOperator && r.State != model.StateClosed:
		return model.CauseOverride
	case r.Shared && a.Outage.State == model.Failing:
		return model.CauseFailing
	case r.Shared, w.Unresponsive && w.Limit > 0, w.NoRetry:
		return model.CauseUnresponsive
	case w.SpikeAdmitRatio > 0:
		return model.CauseTrafficSpike
	case throttled && a.Evidence.Stalled() && 2*a.Evidence.Silent >= a.Evidence.Failures, ejected.Share > 0 && ejected.Fault == model.FaultHangs:
		return model.CauseUnresponsive
	case ejected.Share > 0 && ejected.Fault == model.FaultSlow:
		return model.CauseSlow
	case throttled && a.Evidence.Stalled(), ejected.Share > 0:
		return model.CauseFailing
	case r.State == model.StateThrottled:
		return model.CauseOverloaded
	case own != "":
		return own
	case r.State == model.StateOpen:
		return model.CauseFailing
	case a.ReplacesBreaker() && a.Source == model.SourceCluster && a.Mode == coord.RetryNone:
		return model.CauseOverloaded
	}
	return ""
}
