package coord

import "time"

// Coordinator is a Service that also shares outages and explains its decisions. It is a separate
// interface because Service is part of the released API.
type Coordinator interface {
	// Outage reports whether the shared circuit breakers of all endpoints are open, and since when.
	Outage() (since time.Duration, down bool)

	// Attempted reports an attempt of retry.Do, unless a breaker reports the attempts of the service.
	Attempted(Attempt)

	// Grounds returns who has restricted retries to the endpoint and on what evidence. An empty name
	// stands for any endpoint.
	Grounds(endpoint string) Decision
}

// CoordinatorOf returns s as a Coordinator, or one that shares nothing.
func CoordinatorOf(s Service) Coordinator {
	if c, ok := s.(Coordinator); ok {
		return c
	}
	return nobody{}
}

func (nobody) Outage() (time.Duration, bool) { return 0, false }
func (nobody) Attempted(Attempt)             {}
func (nobody) Grounds(string) Decision       { return Decision{} }

// Attempt is an attempt of retry.Do that has ended.
type Attempt struct {
	Number           int
	Failed, TimedOut bool
	Took, Timeout    time.Duration
	Pause            time.Duration // that the server has asked for
}

// Decision describes how the cluster has affected a call. See retry.Decision for the fields.
type Decision struct {
	Kind      DecisionKind
	Service   string
	Endpoint  string        // empty if the decision is about the whole service
	Operator  bool          // an operator's override has decided, and not the cluster
	Wait      time.Duration // for which the call is delayed
	Age       time.Duration // of the evidence
	Reporters int           // members that have reported the evidence; 0 if unknown
	Failures  uint64        // attempts that have failed
	Outcomes  uint64        // attempts that have ended in any way
	Fleet     FleetBudget   // for decisions about tokens
}

// DecisionKind says what a Decision is about. Its value is the name that spans use.
type DecisionKind string
