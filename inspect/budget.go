package inspect

import "time"

// BudgetStats accounts for all tokens of a budget since it was created. The numbers add up, except for
// changes while they are read:
//
//	Tokens = Start + Earned + Minted + Borrowed - Spent - Lent - Burned - Cut
type BudgetStats struct {
	Tokens   float64 `json:"tokens"`   // current balance; negative is a debt
	Start    float64 `json:"start"`    // initial balance
	Earned   float64 `json:"earned"`   // earned by first attempts and by successful calls
	Minted   float64 `json:"minted"`   // added at the base retry rate
	Borrowed float64 `json:"borrowed"` // borrowed from the fleet's pool
	Spent    float64 `json:"spent"`    // spent on retries that were sent, or are about to be
	Lent     float64 `json:"lent"`     // lent to the fleet's pool
	Burned   float64 `json:"burned"`   // discarded because of the cluster's verdicts
	Cut      float64 `json:"cut"`      // discarded because the bucket was full, and not lent

	Asked uint64 `json:"asked"` // token requests sent to the aggregators
	Short uint64 `json:"short"` // token requests that were not granted in full

	// Earns is the number of tokens that the next first attempt earns, not counting the reward for
	// its success. It is 0 while retries are not allowed.
	Earns float64 `json:"earns"`

	// Reserve is the part of Tokens that is spent only if the aggregators cannot be reached.
	Reserve float64 `json:"reserve,omitzero"`
	// Fleet describes the budget that the replicas share.
	Fleet FleetBudget `json:"fleet,omitzero"`
}

// FleetBudget describes the retry budget that the replicas of a program share, as an aggregator
// last reported it. It is zero without a cluster, and while this process makes no calls. The rates
// are averages over about a second.
type FleetBudget struct {
	Members   int           `json:"members"`             // replicas that have reported within the last minute
	Tokens    float64       `json:"tokens"`              // tokens in the pool, excluding members' own allowances
	PerSecond float64       `json:"per_second,omitzero"` // BudgetConfig.PerSecond of most replicas; 0 if there is none
	LendRate  float64       `json:"lend_rate"`           // spare tokens per second across the replicas
	RetryRate float64       `json:"retry_rate"`          // tokens per second spent on retries
	DenyRate  float64       `json:"deny_rate"`           // retries per second denied for lack of tokens
	Age       time.Duration `json:"age"`                 // age of these figures
}
