package inspect

import "time"

// Decision describes how the cluster or an operator has affected a call, in ways that its error
// does not show.
type Decision struct {
	Kind      DecisionKind
	Service   string
	Endpoint  string        // empty if the decision is about the whole service
	Operator  bool          // the decision comes from an override, not from the cluster
	Wait      time.Duration // how long the call is delayed
	Age       time.Duration // age of the evidence
	Reporters int           // members that have reported the evidence; 0 if unknown
	Failures  uint64        // failed attempts
	Outcomes  uint64        // completed attempts
	Fleet     FleetBudget   // set for decisions about tokens
}

// DecisionKind identifies the subject of a Decision. Its value is the name that spans use.
type DecisionKind string

// The kinds of decision.
const (
	DecisionRetriesOff   DecisionKind = "retries_off"   // the call gets no retry
	DecisionSharedPause  DecisionKind = "shared_pause"  // its retry waits for a cluster-wide pause
	DecisionOutageWait   DecisionKind = "outage_wait"   // it backs off unsent; the shared breaker is open
	DecisionTokenGranted DecisionKind = "token_granted" // the fleet's budget pays for its retry
	DecisionTokenDenied  DecisionKind = "token_denied"  // the fleet's budget has no token for its retry
	DecisionEjected      DecisionKind = "ejected"       // it is redirected from an ejected outlier
)
