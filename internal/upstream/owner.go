package upstream

import (
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// Owner holds the settings that a group, a route or a retry budget asks of its service. A breaker
// registers at its endpoint instead, as a User. Service.derive decides which settings are in force.
type Owner struct {
	service *Service
	release func() // nil until ReleaseOnClose
	group   bool   // it is a group or a route
	shadow  bool

	// Service.mu guards the fields below.
	sharesBudget bool           // it has a say in the service's retry budget
	policy       uint64         // hash of a group's settings; 0 if it reports none
	rules        *budget.Rules  // nil while it has neither set nor inherited any
	hooks        *budget.Hooks  // nil if it has none
	watcher      RoutingWatcher // nil until WatchRouting
}

// AddGroup registers a group or a route until Owner.Close. The group promises to call CallFailed
// for every call that fails.
func (s *Service) AddGroup(shadow bool) *Owner {
	o := &Owner{service: s, group: true, shadow: shadow}
	s.changeOwners(func() { s.owners.Add(o) })
	return o
}

// ReleaseOnClose hands the owner its reference to the service; done is the result of Hold. Call it
// before the owner is in use.
func (o *Owner) ReleaseOnClose(done func()) { o.release = done }

// Close withdraws the owner's settings. It may notify routing watchers and observers, so the caller
// must not hold their locks. Closing twice does nothing.
func (o *Owner) Close() {
	o.service.changeOwners(func() { o.service.owners.Remove(o) })
	if o.release != nil {
		o.release()
	}
}

// SetPolicy replaces the settings that the group wants compared with those of other replicas. They
// must have their defaults filled in.
func (o *Owner) SetPolicy(v coord.Values) {
	o.service.changeOwners(func() { o.policy = v.Hash() })
}

// CoordService implements Cluster. A group passes its Owner to retry.NewBudget as the cluster, so
// that the budget's settings end with the group.
func (o *Owner) CoordService(string) coord.Service { return o.service }

// ShareBudget implements budget.Sharer for the budget of a group.
func (o *Owner) ShareBudget(b *budget.Budget, r budget.Rules, h *budget.Hooks) {
	o.service.changeOwners(func() { o.shareBudget(b, r, h) })
}

// ShareBudget implements budget.Sharer for a budget that belongs to no group. Such a budget cannot
// be closed, so it is an owner as long as the service exists.
func (s *Service) ShareBudget(b *budget.Budget, r budget.Rules, h *budget.Hooks) {
	s.changeOwners(func() {
		if _, ok := s.owners.Oldest(func(o *Owner) bool { return !o.group }); ok {
			return // A second one could never decide, and a program may ask for one in every call.
		}
		o := &Owner{service: s}
		o.shareBudget(b, r, h)
		s.owners.Add(o)
	})
}

func (o *Owner) shareBudget(b *budget.Budget, r budget.Rules, h *budget.Hooks) {
	o.service.bucket = b
	o.sharesBudget = true
	o.hooks = h
	if r != (budget.Rules{}) {
		o.rules = &r
	}
}

// ReconfigureBudget replaces the owner's rules for the retry budget, and gives them precedence over
// those of all other owners. Here the zero Rules mean the defaults.
func (o *Owner) ReconfigureBudget(r budget.Rules) {
	o.service.changeOwners(func() {
		o.rules = &r
		o.service.owners.Promote(o)
	})
}
