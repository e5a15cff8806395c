package retry

import (
	"math"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/coord"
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

// BudgetStats accounts for all tokens of a budget since it was created:
//
//	Tokens   float64 // current balance; negative is a debt
//	Start    float64 // initial balance
//	Earned   float64 // earned by first attempts and by successful calls
//	Minted   float64 // added at the base retry rate
//	Borrowed float64 // borrowed from the fleet's pool
//	Spent    float64 // spent on retries that were sent, or are about to be
//	Lent     float64 // lent to the fleet's pool
//	Burned   float64 // discarded because of the cluster's verdicts
//	Cut      float64 // discarded because the bucket was full, and not lent
//	Asked    uint64  // token requests sent to the aggregators
//	Short    uint64  // token requests that were not granted in full
//	// Earns is the number of tokens that the next first attempt earns, not counting the reward for
//	// its success. It is 0 while retries are not allowed.
//	Earns float64
//	// Reserve is the part of Tokens that is spent only if the aggregators cannot be reached.
//	Reserve float64
//	// Fleet describes the budget that the replicas share.
//	Fleet FleetBudget
//
// The numbers add up, except for changes while they are read:
//
//	Tokens = Start + Earned + Minted + Borrowed - Spent - Lent - Burned - Cut
type BudgetStats = coord.BudgetStats

// FleetBudget describes the retry budget that the replicas of a program share, as an aggregator
// last reported it. It is zero without a cluster, and while this process makes no calls. The rates
// are averages over about a second.
//
//	Members   int           // replicas that have reported within the last minute
//	Tokens    float64       // tokens in the pool, excluding members' own allowances
//	PerSecond float64       // BudgetConfig.PerSecond of most replicas; 0 if there is none
//	LendRate  float64       // spare tokens per second across the replicas
//	RetryRate float64       // tokens per second spent on retries
//	DenyRate  float64       // retries per second denied for lack of tokens
//	Age       time.Duration // age of these figures
type FleetBudget = coord.FleetBudget

// decimal removes the error that a binary fraction adds to a ratio.
func decimal(t budget.Tokens) float64 { return math.Round(t.Float()*1e5) / 1e5 }

// Stats returns the totals so far. For a nil Budget they are all zero.
func (b *Budget) Stats() BudgetStats {
	if b == nil {
		return BudgetStats{}
	}
	tokens := b.Tokens() // also brings the budget up to date
	k := b.budget.Totals()
	fleet, asked, short := b.budget.FleetStats(clock.Now())
	// The next tick lends the excess.
	if excess := k.Balance() - budget.Of(tokens); excess > 0 && b.budget.Pooled() {
		k.Lent += excess
	}
	return BudgetStats{
		Lent: k.Lent.Float(), Borrowed: k.Borrowed.Float(), Asked: asked, Short: short,
		Reserve: min(b.budget.Reserve().Float(), max(tokens, 0)), Fleet: fleet,
		Earns:  decimal(b.budget.Ratio()),
		Tokens: tokens, Start: k.Start.Float(), Earned: k.Earned.Float(), Minted: k.Minted.Float(),
		Spent: k.Spent.Float(), Burned: k.Burned.Float(), Cut: k.Cut.Float(),
	}
}
