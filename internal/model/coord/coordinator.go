package coord

import "time"

// Coordinator is a Service that also shares outages and explains its decisions. It is a separate
// interface because Service is part of the released API.
type Coordinator interface {
	// Outage reports whether the shared circuit breakers of all endpoints are open, and since when.
	Outage() (since time.Duration, down bool)

	// Attempted reports an attempt of retry.Do, unless a breaker reports the attempts of the service.
	Attempted(Attempt)

	// GaveUp reports that a call of retry.Do has failed, unless a group reports the calls of the service.
	GaveUp(sent bool)

	// Explain returns the source of the restriction on retries to the endpoint, and its evidence.
	// An empty name stands for any endpoint.
	Explain(endpoint string) Decision
}

// CoordinatorOf returns s as a Coordinator, or one that shares nothing.
func CoordinatorOf(s Service) Coordinator {
	if c, ok := s.(Coordinator); ok {
		return c
	}
	return noCluster{}
}

func (noCluster) Outage() (time.Duration, bool) { return 0, false }
func (noCluster) Attempted(Attempt)             {}
func (noCluster) GaveUp(bool)                   {}
func (noCluster) Explain(string) Decision       { return Decision{} }

// Attempt is an attempt of retry.Do that has ended.
type Attempt struct {
	Number           int
	Failed, TimedOut bool
	Took, Timeout    time.Duration
	Pushback         time.Duration // delay that the server has requested (pushback)
}

// Decision describes how the cluster has affected a call. See retry.Decision for the fields.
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

// The kinds of decision, which package retry documents.
const (
	DecisionRetriesOff   DecisionKind = "retries_off"
	DecisionSharedPause  DecisionKind = "shared_pause"
	DecisionOutageWait   DecisionKind = "outage_wait"
	DecisionTokenGranted DecisionKind = "token_granted"
	DecisionTokenDenied  DecisionKind = "token_denied"
	DecisionEjected      DecisionKind = "ejected"
)
