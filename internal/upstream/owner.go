package upstream

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// This file has the owners of a service, such as its groups, and derives the shared settings from them.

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

// RoutingWatcher is notified after each change of the routing overrides for a service's endpoints,
// on the goroutine that publishes advice.
type RoutingWatcher interface{ Rerouted() }

// WatchRouting notifies w until the owner is closed.
func (o *Owner) WatchRouting(w RoutingWatcher) {
	o.service.mu.Lock()
	defer o.service.mu.Unlock()
	o.watcher = w
}

func (s *Service) rerouted() {
	var all []RoutingWatcher
	s.mu.Lock()
	for o := range s.owners.All() {
		if o.watcher != nil {
			all = append(all, o.watcher)
		}
	}
	s.mu.Unlock()
	for _, w := range all {
		w.Rerouted()
	}
}

// changeOwners runs change, which adds, edits or removes an Owner or a User, and then puts the
// resulting settings in force.
func (s *Service) changeOwners(change func()) {
	s.mu.Lock()
	was := s.InShadow() & shadowByGroup
	change()
	s.derive()
	is := s.InShadow() & shadowByGroup
	s.mu.Unlock()
	if is != was {
		s.republish() // This calls hooks, so it must not hold the lock.
	}
}

// derive computes the service's shared settings from its open owners, and is their only writer. It
// leaves learned health and tokens alone. The caller holds mu.
//
//  1. Shadow mode lasts while any group has it.
//  2. Failed calls are counted exactly while there is a group, and otherwise estimated.
//  3. The retry budget follows the owner that was reconfigured last, or else the oldest one.
//  4. The policy is that of the newest group, the budget, and the newest breaker of each endpoint.
//  5. A warning about an attempt timeout lasts while any breaker has that timeout.
func (s *Service) derive() {
	var (
		owned, shadow, hasGroup bool
		groupPolicy             uint64
		breakerPolicies         []uint64
		timeouts                []time.Duration
	)
	for o := range s.owners.All() {
		owned = true
		shadow = shadow || o.shadow
		hasGroup = hasGroup || o.group
		groupPolicy = cmp.Or(o.policy, groupPolicy)
	}
	for _, e := range s.Endpoints() {
		if !e.InUse() {
			continue
		}
		var newest uint64
		for _, u := range e.joined() {
			owned = true
			newest = cmp.Or(u.policy, newest)
			if u.timeout > 0 && !slices.Contains(timeouts, u.timeout) {
				timeouts = append(timeouts, u.timeout)
			}
		}
		breakerPolicies = append(breakerPolicies, newest)
	}
	s.abandoned.Store(!owned)
	if owned { // Otherwise only calls of closed owners remain, which end in the mode they began in.
		s.markShadow(shadowByGroup, shadow)
		s.calls.exact.Store(hasGroup)
	}
	budgetPolicy := s.deriveBudget()
	s.policy.set(groupPolicy, budgetPolicy, breakerPolicies)
	s.timing.setConfigured(timeouts)
}

// Abandoned reports whether the service has had owners, and all of them are closed. In a cluster, a
// new group can take it up again.
func (s *Service) Abandoned() bool { return s.abandoned.Load() }

// deriveBudget is the part of derive for the retry budget. It returns the hash of the rules, or 0
// if the budget has no owner, or there are no peers to compare with.
//
// An owner that sets no rules or no hooks inherits those in force when its turn comes, so that a
// replacement cannot lift a limit by omission. They are its own from then on.
func (s *Service) deriveBudget() uint64 {
	sharesBudget := func(o *Owner) bool { return o.sharesBudget }
	deciding, ok := s.owners.Deciding(sharesBudget)
	if !ok {
		return 0
	}
	b := s.bucket
	deciding.rules = cmp.Or(deciding.rules, b.Rules())
	b.SetRules(clock.Now(), *deciding.rules)

	// Reconfigure cannot change hooks, so only age counts for them.
	if oldest, _ := s.owners.Oldest(sharesBudget); oldest.hooks != nil {
		b.SetHooks(oldest.hooks)
	}
	if s.policy == nil {
		return 0
	}
	return deciding.rules.Values(coord.ValuesOf("budget")).Hash()
}
