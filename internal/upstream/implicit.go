package upstream

import (
	"sync"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// A service that is called only through retry.Do has no breaker to report its attempts. They are
// counted at an implicit endpoint that has the name of the service, so that the members can share
// outages and pauses. Nothing rejects first attempts there.

// implicitEndpoint is the hold on the implicit endpoint.
type implicitEndpoint struct {
	once     sync.Once
	endpoint *Endpoint
	release  func()
}

// ReportAttempts makes Attempted count attempts. Only a cluster that has aggregators calls it,
// before the service is used.
func (s *Service) ReportAttempts() { s.implicit.Store(new(implicitEndpoint)) }

// resumeImplicit lets Attempted count attempts again, after the last endpoint has been forgotten.
func (s *Service) resumeImplicit() {
	if s.implicit.Load() != nil {
		s.implicit.Store(new(implicitEndpoint))
	}
}

// Attempted implements coord.Coordinator.
func (s *Service) Attempted(at coord.Attempt) {
	s.calls.noteRetryLoop()
	e := s.implicitEndpoint()
	if e == nil {
		return
	}
	outcome := model.AttemptResult{OK: !at.Failed, TimedOut: at.TimedOut}.Outcome()
	e.SendClassed(e.Advice(), inspect.Critical, at.Timeout, at.Number, uint32(at.Took)).End(outcome, at.Took)
	if at.Pushback > 0 {
		e.PushedBack(clock.Now(), at.Pushback)
	}
}

// GaveUp implements coord.Coordinator.
func (s *Service) GaveUp(sent bool) {
	s.calls.noteRetryLoop()
	if !s.calls.exact.Load() {
		s.CallFailed(sent)
	}
}

// implicitEndpoint returns the implicit endpoint, or nil while the service has another one.
func (s *Service) implicitEndpoint() *Endpoint {
	x := s.implicit.Load()
	if x == nil {
		return nil
	}
	x.once.Do(func() {
		if len(s.Endpoints()) == 0 {
			x.endpoint, x.release = s.Hold(s.name)
			if x.endpoint != nil {
				x.endpoint.implicit.Store(true)
			}
		}
	})
	e := x.endpoint
	if e == nil || !e.implicit.Load() {
		return nil
	}
	if len(s.Endpoints()) > 1 || e.Joined() {
		e.implicit.Store(false)
		x.release()
		return nil
	}
	return e
}

// Explain implements coord.Coordinator.
func (s *Service) Explain(endpoint string) (d inspect.Decision) {
	endpoint = publicname.Of(s.name, endpoint)
	now := clock.Now()
	for _, e := range s.Endpoints() {
		if endpoint != "" && e.name != endpoint {
			continue
		}
		a := e.Advice()
		if a.AllowsRetries() && a.Pushback(now) == 0 { // there is no restriction to explain
			continue
		}
		d = inspect.Decision{Endpoint: e.GivenName(), Operator: a.Source == inspect.SourceOperator || a.RetriesOff != nil, Reporters: a.FailingMembers}
		if why := &a.Evidence; a.InForce() {
			d.Age = max(now-a.AsOf, 0)
			d.Reporters = why.Reporters
			d.Failures = why.Failures
			d.Outcomes = why.Outcomes
		}
		break
	}
	return d
}
