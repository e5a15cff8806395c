package model

// Tally counts how load shedding, open breakers and overrides have affected the calls to an
// endpoint. All counters are cumulative.
//
// The first group of fields counts what happened. The second is for shadow mode, in which a process
// records the cluster's decisions but does not obey them: it counts what would have happened if
// the process had obeyed.
type Tally struct {
	Refused    uint64      // first attempts that the cluster or an operator refused
	ByBreaker  uint64      // first attempts that this process's own breaker refused
	Suppressed uint64      // retries that were suppressed because none were allowed
	Diverted   uint64      // calls that made their last attempt at another endpoint
	ByClass    ClassCounts // Refused by priority class; see ClassCounts.Since

	WouldRefuse   Spared      // first attempts that would have been refused
	WouldSuppress Spared      // retries that would have been suppressed
	WouldDivert   uint64      // of WouldRefuse, calls that would have been diverted
	WouldByClass  ClassCounts // WouldRefuse by priority class
	WouldMiss     Missed      // first attempts that this process itself refused and diverted
}

// Missed counts where obeying the cluster could have done harm. A process in shadow mode diverted
// these calls to another endpoint by its own decision, and the cluster would not have.
type Missed struct {
	Sent uint64 `json:"sent"` // calls that the cluster would have sent to this endpoint
	Lost uint64 `json:"lost"` // calls that it would have refused, with no other endpoint to take them
}

// Spared counts the load that the endpoint would have been spared: attempts that a process in shadow
// mode sent although the cluster would have refused them, by their outcome.
type Spared struct {
	// OK counts the attempts that succeeded. Refusing them would have been a loss, unless it had
	// freed capacity for other calls.
	OK uint64 `json:"ok"`
	// Failed counts the attempts that failed.
	Failed uint64 `json:"failed"`
}
