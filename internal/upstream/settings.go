package upstream

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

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
