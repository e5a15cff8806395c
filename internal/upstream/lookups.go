package upstream

import (
	"slices"
	"sync/atomic"
)

// Lookup is the status of one source of a service's endpoints: a DNS name or a resolver. The group
// that owns the source updates it, and package otel reads it.
type Lookup struct {
	Service string
	Entry   string      // the name that metrics use for the endpoints from this source
	Failing atomic.Bool // the latest lookup failed
}

// Handle makes the struct that embeds it a ServiceHolder, and adds nothing to that struct's API.
type Handle struct{ held *Service }

// NewHandle returns a Handle for s.
func NewHandle(s *Service) Handle { return Handle{held: s} }

func (h *Handle) heldService() *Service { return h.held }

// ServiceHolder is implemented by *failover.Group.
type ServiceHolder interface{ heldService() *Service }

// ServiceOf returns the service that a group calls, so that package otel can observe the lookups of
// a group that has no cluster.
func ServiceOf(h ServiceHolder) *Service { return h.heldService() }

// lookupsKey is the key of the attachment that lists a service's lookups. Its value is a
// *[]*Lookup, which Service.mu guards.
type lookupsKey struct{}

// AddLookup includes l in Lookups until remove is called. Further calls of remove do nothing.
func (s *Service) AddLookup(l *Lookup) (remove func()) {
	list := s.Attach(lookupsKey{}, func() any { return new([]*Lookup) }).(*[]*Lookup)
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = append(*list, l)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		*list = slices.DeleteFunc(*list, func(other *Lookup) bool { return other == l })
	}
}

// Lookups returns the lookups of all open groups that call the service.
func (s *Service) Lookups() []*Lookup {
	list, ok := s.Attached(lookupsKey{}).(*[]*Lookup)
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(*list)
}
