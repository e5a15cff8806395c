package upstream

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// This file manages a service's table of endpoints: which of them hold a slot, which wait for one, and
// when they are forgotten.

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

// An endpoint that finds its service's table full waits for a slot, as the pods of a new group do
// until the group that it replaces is closed. Meanwhile the cluster does not see it, and it follows
// local rules. Making a new breaker when a slot is free was rejected: it would forget the
// endpoint's health, and a breaker outside of a group cannot be replaced.

// maxWaitlisted is the most endpoints of a service that wait for a slot. It bounds the memory of a
// program that makes breakers for ever new endpoints, and never closes them.
const maxWaitlisted = 4 * model.MaxEndpoints

// HoldOrWaitlist is like Hold, but if the table is full it returns an endpoint that waits for a
// slot. It returns nil only for a bad name, and if the waitlist is full too.
func (s *Service) HoldOrWaitlist(name string) (e *Endpoint, done func()) {
	name = publicname.Of(s.name, name)
	if coord.CheckName(name) != nil {
		return nil, func() {}
	}
	s.mu.Lock()
	u := s.hold(name)
	full := u == nil
	if full {
		u = s.holdWaitlisted(name)
	}
	s.mu.Unlock()
	if full {
		s.reportFull(name)
	}
	if u == nil {
		return nil, func() {}
	}
	return u.Value, u.DoneOnce(&s.mu)
}

// holdWaitlisted takes a reference to an endpoint on the waitlist, or returns nil if that is full.
// The caller holds mu.
func (s *Service) holdWaitlisted(name string) *Use[*Endpoint] {
	if s.waitlist == nil {
		s.waitlist = new(NewInUse[*Endpoint](maxWaitlisted))
	}
	u, _ := s.waitlist.Take(name, func() *Endpoint {
		e := newEndpoint(s, name)
		if f := s.initial.Load(); f != nil {
			// It takes only the tag, because nothing would lift a restriction while it waits.
			e.advice.Store(&model.Advice{AdmitRatio: model.AdmitAll, Tag: (*f)(e).Tag})
		}
		return e
	})
	return u
}

// waitlisted reports whether the named endpoint waits for a slot. The caller holds mu.
func (s *Service) waitlisted(name string) bool {
	if s.waitlist == nil {
		return false
	}
	_, ok := s.waitlist.Get(name)
	return ok
}

// FillSlots gives the slots that no holder needs to the endpoints on the waitlist. Only the
// cluster's driver calls it, once in each tick.
func (s *Service) FillSlots(now time.Duration) {
	admitted, waiting := s.admitWaitlisted(now)
	if len(admitted) > 0 {
		s.changeOwners(func() {}) // Their breakers are owners now.
	}
	for _, e := range admitted {
		e.republish() // The service may be in shadow mode.
	}
	for _, e := range waiting {
		e.SampleAt(now) // Its counters would overflow if they were never read.
	}
}

func (s *Service) admitWaitlisted(now time.Duration) (admitted, waiting []*Endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waitlist == nil {
		return nil, nil
	}
	s.waitlist.Forget(now)
	for _, u := range slices.Clone(s.waitlist.All()) {
		evicted, ok := s.waitlist.MoveTo(&s.inUse, u)
		if !ok {
			waiting = append(waiting, u.Value)
			continue
		}
		s.ended(evicted)
		s.list(u.Value)
		admitted = append(admitted, u.Value)
	}
	return admitted, waiting
}
