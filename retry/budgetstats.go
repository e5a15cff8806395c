package retry

import (
	"math"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// BudgetHooks are optional functions that are called when tokens move. All but Made get the
// name of the service and the number of tokens. They should return quickly and must not
// call the Budget, because the code that moves the tokens waits for them.
type BudgetHooks struct {
	// Made is called for each new budget, before NewBudget returns it. It must not keep the Budget
	// alive, or the budgets of closed groups would stay in memory.
	Made func(service string, b *Budget)
	// Lent is called with the tokens that the budget gives to the fleet's pool, up to four times a
	// second on the cluster's goroutine. Borrowed is called when the pool pays for a retry.
	Lent, Borrowed func(service string, tokens float64)
	// Burned is called after a verdict of the cluster has emptied the budget, on the
	// goroutine of the first call after the verdict.
	Burned func(service string, tokens float64)
}

// decimal removes the error that a binary fraction adds to a ratio.
func decimal(t budget.Tokens) float64 { return math.Round(t.Float()*1e5) / 1e5 }

// Stats returns the totals so far. For a nil Budget they are all zero.
func (b *Budget) Stats() inspect.BudgetStats {
	if b == nil {
		return inspect.BudgetStats{}
	}
	tokens := b.Tokens() // also brings the budget up to date
	k := b.budget.Totals()
	fleet, asked, short := b.budget.FleetStats(clock.Now())
	// The next tick lends the excess.
	if excess := k.Balance() - budget.Of(tokens); excess > 0 && b.budget.Pooled() {
		k.Lent += excess
	}
	return inspect.BudgetStats{
		Lent: k.Lent.Float(), Borrowed: k.Borrowed.Float(), Asked: asked, Short: short,
		Reserve: min(b.budget.Reserve().Float(), max(tokens, 0)), Fleet: fleet,
		Earns:  decimal(b.budget.Ratio()),
		Tokens: tokens, Start: k.Start.Float(), Earned: k.Earned.Float(), Minted: k.Minted.Float(),
		Spent: k.Spent.Float(), Burned: k.Burned.Float(), Cut: k.Cut.Float(),
	}
}
