package diagnostics

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// DescribeEndpoint takes the state, the admit ratio, the retry mode and their sources from the
// endpoint's Status, as errors, metrics and the log do. The other fields are supporting detail.
func DescribeEndpoint(now time.Duration, service string, ep *upstream.Endpoint) Endpoint {
	status := ep.Status(now)
	a := ep.Advice()
	limit := ep.LimiterState(now)
	given := a.Advised()
	e := Endpoint{
		Service: service, Name: ep.Name(),
		Opinion: Opinion{AdmitRatio: status.AdmitRatio, Retries: status.Retries.String()},
		State:   status.State.String(), SharedBreaker: status.Shared, Cause: status.Cause, Reason: reason(&status, a),
		DecidedBy: status.Source.String(), RetriesDecidedBy: status.RetriesSource.String(),
		Override: cmp.Or(a.Override, a.RetriesOff), Routing: a.Routing,
		Limit: int(limit.Limit), InFlight: limit.InFlight, SpikeAdmitRatio: limit.SpikeAdmitRatio,
		Breaker: ep.Breaker(), Pushback: a.Pushback(now), OwnPathBroken: ep.OwnPathBroken(now),
		Ejection: ep.Ejection(now), Part: ep.Weight(), Because: model.MostBlamed(ep.Causes(now)),
		Fresh: given.FreshVerdicts, Classes: given.ByClass.Shares(), Speed: given.Speed,
	}
	if e.Breaker != model.StateClosed && status.Source == inspect.SourceLocal {
		e.AdmitRatio = 1 // The console's JSON and the metrics exclude the local breaker from it.
	}
	if a.Shadow != nil {
		would := OpinionOf(a.Shadow.AdmitRatio, a.Shadow.RetryMode())
		e.Shadow = &would
	}
	admitsAll := a.AdmitRatio == model.AdmitAll && e.Breaker == model.StateClosed
	excluded := e.Cause == inspect.CauseHealthCheck || e.Cause == inspect.CauseThrottling
	if admitsAll && !excluded && ep.HasCapacity(now, a, upstream.Request{}) {
		e.Spill = 1
	}
	if a.InForce() {
		e.Evidence = a.Evidence
		e.Age = max(now-a.AsOf, 0)
		e.Began, e.For = a.OnsetEvidence(now)
	}
	return e
}

// reason translates a status to the values of Endpoint.Reason.
func reason(s *inspect.Endpoint, a *model.Advice) string {
	switch {
	case a.Overridden():
		return "an operator decides"
	case s.Cause == inspect.CauseHealthCheck:
		return "fails its health check"
	case s.Cause == inspect.CauseThrottling:
		return "refused for load"
	case !model.IsRestricted(s) || s.Cause == "":
		return "well"
	case s.Cause == inspect.CauseFailing:
		return "all attempts fail"
	case s.Cause == inspect.CauseUnresponsive:
		return "nobody is answered"
	case s.Cause == inspect.CauseTrafficSpike:
		return "many calls at once"
	case s.Cause == inspect.CauseOverloaded && s.State == inspect.Closed:
		return "refused for load"
	}
	return "answers are late"
}

// OpinionOf returns an admit ratio and a retry mode as an Opinion.
func OpinionOf(ratio model.Ratio, m inspect.RetryMode) Opinion {
	return Opinion{AdmitRatio: ratio.Float(), Retries: m.String()}
}
