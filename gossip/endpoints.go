package gossip

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func (c *cluster) Services() []ServiceStatus {
	var all []ServiceStatus
	now := clock.Now()
	for _, s := range c.openServices() {
		all = append(all, s.Status(now))
	}
	return all
}

func (c *cluster) Endpoints() []Endpoint {
	var all []Endpoint
	now := clock.Now()
	for _, s := range c.openServices() {
		for _, ep := range s.Endpoints() {
			all = append(all, describeEndpoint(now, s.Name(), ep))
		}
	}
	sortEndpoints(all)
	return all
}

func sortEndpoints(all []Endpoint) {
	slices.SortFunc(all, func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Name, b.Name))
	})
}

// describeEndpoint takes the state, the admit ratio, the retry mode and their sources from the
// endpoint's Status, as errors, metrics and the log do. The other fields are supporting detail.
func describeEndpoint(now time.Duration, service string, ep *upstream.Endpoint) Endpoint {
	status := ep.Status(now)
	a := ep.Advice()
	limit := ep.LimiterState(now)
	given := a.Advised()
	e := Endpoint{
		Service: service, Name: ep.Name(),
		Opinion: Opinion{Phi: status.AdmitRatio, Retries: status.Retries.String()},
		State:   status.State, SharedBreaker: status.Shared, Cause: status.Cause, Reason: reason(&status, a),
		DecidedBy: status.DecidedBy.String(), RetriesDecidedBy: status.RetriesDecidedBy.String(),
		Override: cmp.Or(a.Override, a.RetriesOff), Routing: a.Routing,
		Window: int(limit.Limit), UnderWay: limit.InFlight, Surge: limit.SpikeAdmitRatio,
		Breaker: ep.Breaker(), Pushback: a.Pushback(now), OwnPathBroken: ep.OwnPathBroken(now),
		Avoided: ep.Ejection(now), Part: ep.Weight(), Because: model.MostBlamed(ep.Causes(now)),
		Fresh: given.FreshVerdicts, Classes: given.ByClass.Shares(), Speed: given.Speed,
	}
	if e.Breaker != model.StateClosed && status.DecidedBy == model.SourceLocal {
		e.Phi = 1 // Phi excludes the local breaker, and programs rely on that
	}
	if a.Shadow != nil {
		would := opinion(a.Shadow.AdmitRatio, a.Shadow.RetryMode())
		e.Shadow = &would
	}
	admitsAll := a.AdmitRatio == model.AdmitAll && e.Breaker == model.StateClosed
	excluded := e.Cause == model.CauseHealthCheck || e.Cause == model.CauseThrottling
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
func reason(s *model.EndpointStatus, a *model.Advice) string {
	switch {
	case a.Overridden():
		return "an operator decides"
	case s.Cause == model.CauseHealthCheck:
		return "fails its health check"
	case s.Cause == model.CauseThrottling:
		return "refused for load"
	case !s.Restricted() || s.Cause == "":
		return "well"
	case s.Cause == model.CauseFailing:
		return "all attempts fail"
	case s.Cause == model.CauseUnresponsive:
		return "nobody is answered"
	case s.Cause == model.CauseTrafficSpike:
		return "many calls at once"
	case s.Cause == model.CauseOverloaded && s.State == model.StateClosed:
		return "refused for load"
	}
	return "answers are late"
}
