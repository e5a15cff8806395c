package upstream

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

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
