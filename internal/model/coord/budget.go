package coord

import "time"

// BudgetStats accounts for all tokens of a budget since it was created. See retry.BudgetStats.
type BudgetStats struct {
	Tokens   float64 `json:"tokens"`   // held now; negative is a debt
	Start    float64 `json:"start"`    // held when it was made
	Earned   float64 `json:"earned"`   // by first attempts, and by calls that succeeded
	Minted   float64 `json:"minted"`   // of the stipend
	Borrowed float64 `json:"borrowed"` // from the fleet's pool
	Spent    float64 `json:"spent"`    // on retries that were sent, or are about to be
	Lent     float64 `json:"lent"`     // to the fleet's pool
	Burned   float64 `json:"burned"`   // by the cluster's verdicts
	Cut      float64 `json:"cut"`      // beyond what the budget may hold, and not lent

	Asked uint64 `json:"asked"` // requests to the stewards for tokens
	Short uint64 `json:"short"` // those of them that were not granted in full

	Earns float64 `json:"earns"` // by the next first attempt, without what its success pays; 0 while there are no retries

	Reserve float64     `json:"reserve,omitzero"` // the part of Tokens that is spent only if the stewards cannot be reached
	Fleet   FleetBudget `json:"fleet,omitzero"`
}

// FleetBudget describes the retry budget that the replicas of a program share. See retry.FleetBudget.
type FleetBudget struct {
	Members   int           `json:"members"`             // replicas that have reported within the last minute
	Tokens    float64       `json:"tokens"`              // in the pool, without those that members may spend by themselves
	PerSecond float64       `json:"per_second,omitzero"` // BudgetConfig.PerSecond of most replicas; 0 if there is none
	LendRate  float64       `json:"lend_rate"`           // tokens a second that the replicas have to spare
	RetryRate float64       `json:"retry_rate"`          // tokens a second that they spend on retries
	DenyRate  float64       `json:"deny_rate"`           // retries a second that could not be paid for
	Age       time.Duration `json:"age"`                 // of these figures
}
