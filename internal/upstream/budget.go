package upstream

import (
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// RegisterBudget records the settings of the service's retry budget, and sets the function that returns
// its state. Only the first such function is kept.
func (s *Service) RegisterBudget(rules coord.Values, stats func() coord.BudgetStats) {
	s.policy.Set(PartBudget, rules)
	s.budget.CompareAndSwap(nil, &stats)
}

// Budget returns the state of the service's retry budget, or false if there is none.
func (s *Service) Budget() (coord.BudgetStats, bool) {
	if f := s.budget.Load(); f != nil {
		return (*f)(), true
	}
	return coord.BudgetStats{}, false
}
