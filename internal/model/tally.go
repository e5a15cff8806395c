package model

// Tally counts the effects of restrictions on the calls to an endpoint. All counters are
// cumulative. The first group counts what happened. The second counts what would have happened to
// calls made in shadow mode.
type Tally struct {
	Refused    uint64      // first attempts that the cluster or an operator refused
	ByBreaker  uint64      // first attempts that this process's own breaker refused
	Suppressed uint64      // retries that were suppressed because none were allowed
	Diverted   uint64      // calls that made their last attempt at another endpoint
	ByClass    ClassCounts // Refused by class; see ClassCounts.Since

	WouldRefuse   Spared      // first attempts that would have been refused
	WouldSuppress Spared      // retries that would have been suppressed
	WouldDivert   uint64      // of WouldRefuse, calls that would have been diverted
	WouldByClass  ClassCounts // WouldRefuse by class
	WouldMiss     Missed      // first attempts that this process itself refused and diverted
}

// Missed counts calls that a process in shadow mode diverted to another endpoint by its own
// decision, and that might have failed if it had followed the cluster.
type Missed struct {
	Sent uint64 `json:"sent"` // calls that the cluster would have sent to this endpoint
	Lost uint64 `json:"lost"` // calls that it would have refused, with no other endpoint to take them
}

// Spared counts, by outcome, the attempts that a process in shadow mode sent although the cluster
// would have refused them.
type Spared struct {
	// OK counts the attempts that succeeded. Refusing them would have been a loss, unless it had
	// freed capacity for other calls.
	OK uint64 `json:"ok"`
	// Failed counts the attempts that failed.
	Failed uint64 `json:"failed"`
}
