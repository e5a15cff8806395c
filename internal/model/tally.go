package model

// Tally counts what became of the calls to an endpoint while something restricted them. All numbers
// only grow. The first group counts what really happened, the second what would have happened to calls
// that were made in shadow mode.
type Tally struct {
	Refused   uint64      // first attempts that the cluster or an operator refused
	ByBreaker uint64      // first attempts that this process's own breaker refused
	Held      uint64      // retries that were not made because none were allowed
	Diverted  uint64      // calls that made their last attempt at another endpoint
	ByClass   ClassCounts // of Refused; see ClassCounts.Since

	WouldRefuse  Spared      // first attempts
	WouldHold    Spared      // retries
	WouldDivert  uint64      // of the calls in WouldRefuse
	WouldByClass ClassCounts // of WouldRefuse
	WouldMiss    Missed      // first attempts that went to another endpoint, because this process itself refused them
}

// Missed counts calls that a process sent to another endpoint by itself, and that might have failed if it had followed the cluster.
type Missed struct {
	Sent uint64 `json:"sent"` // the cluster would have sent them to this endpoint
	Lost uint64 `json:"lost"` // it would have refused them, and no other endpoint would have taken them
}

// Spared counts attempts that the cluster would have spared the endpoint, by how they ended.
type Spared struct {
	OK     uint64 `json:"ok"` // wrong to refuse, unless that had left room for others
	Failed uint64 `json:"failed"`
}
