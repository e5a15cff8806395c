package upstream

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// Endpoint is Hold for callers that never stop using the endpoint.
func (s *Service) Endpoint(name string) *Endpoint {
	e, _ := s.Hold(name)
	return e
}

// Hold returns the endpoint with the given name, and takes a reference to it. While the endpoint
// has a holder, one public name gives the same pointer. A holder that stops using the endpoint calls
// done; further calls of done do nothing. An endpoint without holders is removed by Forget, or at
// once if a new endpoint needs its slot.
//
// Hold returns nil, which counts nothing, for a bad name, and when MaxEndpoints others are held.
func (s *Service) Hold(name string) (e *Endpoint, done func()) {
	name = publicname.Of(s.name, name)
	if coord.CheckName(name) != nil {
		return nil, func() {}
	}
	s.mu.Lock()
	u := s.hold(name)
	s.mu.Unlock()
	if u == nil {
		s.reportFull(name)
		return nil, func() {}
	}
	return u.Value, u.DoneOnce(&s.mu)
}

func (s *Service) reportFull(endpoint string) {
	if f := s.full.Load(); f != nil {
		(*f)(endpoint)
	}
}

// hold takes a reference to an endpoint, or returns nil if it has no slot. The caller holds mu.
func (s *Service) hold(name string) *Use[*Endpoint] {
	if s.waitlisted(name) {
		return nil // A name must not have two endpoints.
	}
	var made *Endpoint
	u, gone := s.inUse.Take(name, func() *Endpoint {
		made = newEndpoint(s, name)
		if f := s.initial.Load(); f != nil {
			made.begin((*f)(made))
		} else if s.InShadow() != 0 {
			made.republish()
		}
		return made
	})
	s.ended(gone)
	if made != nil {
		s.list(made)
	}
	return u
}

// list adds e to the result of Endpoints. The caller holds mu.
func (s *Service) list(e *Endpoint) {
	s.endpoints.Store(new(append(slices.Clip(s.Endpoints()), e)))
}

// Forget removes the endpoints that have had no holder since the given time. Only the cluster's
// driver calls it.
func (s *Service) Forget(since time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	gone := s.inUse.Forget(since)
	if len(gone) == 0 {
		return
	}
	s.ended(gone)
	if len(s.Endpoints()) == 0 {
		s.resumeImplicit()
	}
}

func (s *Service) ended(gone []*Use[*Endpoint]) {
	if len(gone) == 0 {
		return
	}
	left := slices.Clone(*s.endpoints.Load())
	for _, u := range gone {
		e := u.Value
		e.end()
		left = slices.DeleteFunc(left, func(other *Endpoint) bool { return other == e })
	}
	s.endpoints.Store(&left)
}

// end puts local rules in force permanently. Some callers may still use the endpoint.
func (e *Endpoint) end() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ended = true
	was := e.advice.Load()
	e.apply(was, &model.Advice{AdmitRatio: model.AdmitAll, SlowFrom: was.SlowFrom})
}

// Release puts local rules in force for all current and future endpoints, because the cluster will
// publish no further advice. Only the cluster's driver calls it.
func (s *Service) Release() {
	s.mu.Lock()
	s.initial.Store(nil)
	// Endpoints are created under the lock, so each is in this list or begins without advice.
	all := s.Endpoints()
	s.mu.Unlock()
	for _, e := range all {
		e.Publish(model.Advice{AdmitRatio: model.AdmitAll, SlowFrom: e.Advice().SlowFrom})
	}
}

// WhenFull sets a function that is called with the name of each endpoint that gets no slot
// because the table is full.
func (s *Service) WhenFull(f func(endpoint string)) { s.full.Store(&f) }
