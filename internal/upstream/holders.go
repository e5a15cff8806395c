package upstream

import "sync/atomic"

// holders counts the groups, breakers and budgets that use a service.
type holders struct {
	open atomic.Int64
	ever atomic.Bool // the service has had a holder
}

// AddHolder counts a user of the service. Call RemoveHolder once when that user is closed.
func (s *Service) AddHolder() {
	s.holders.open.Add(1)
	s.holders.ever.Store(true)
}

// RemoveHolder undoes one call of AddHolder.
func (s *Service) RemoveHolder() { s.holders.open.Add(-1) }

// Abandoned reports whether the service has had holders, and all of them are closed. In a cluster, a
// new group can take it up again.
func (s *Service) Abandoned() bool { return s.holders.ever.Load() && s.holders.open.Load() == 0 }
