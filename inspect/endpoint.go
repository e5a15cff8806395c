package inspect

import "time"

// Endpoint is the state of one endpoint in one process, with the reasons for it. In shadow mode it describes
// what the process does, and not what the cluster advises.
type Endpoint struct {
	Service string `json:"service,omitempty"`
	Name    string `json:"name"`
	Cause   Cause  `json:"cause,omitempty"` // what is wrong with it; empty if it is healthy

	State      State   `json:"state"`           // what its circuit breaker does with calls
	AdmitRatio float64 `json:"admit_ratio"`     // share of first attempts that may be sent
	Shared     bool    `json:"shared,omitzero"` // the circuit breaker that the members share is open

	// Source is who restricts first attempts or, if they are not restricted, who restricts retries or has
	// ejected the endpoint. It is local if nothing is restricted.
	Source Source `json:"decided_by"`

	Retries       RetryMode `json:"retries"`            // which retries may be sent
	RetriesSource Source    `json:"retries_decided_by"` // who restricts retries; local if unrestricted

	Ejected bool `json:"ejected,omitzero"` // outlier detection sends its first attempts to its siblings
	Spare   bool `json:"spare,omitzero"`   // it is not one of the endpoints that this process prefers
	Serving bool `json:"serving"`          // an attempt has succeeded there within the last 10 s

	// Drained means that Group.Drain or an override has taken it out of use. Only Group.Explain sets it.
	Drained bool `json:"drained,omitzero"`

	// Part is the fraction of its normal traffic that the endpoint gets while it is busier than its siblings.
	// It is 0 if the endpoint gets all of that traffic.
	Part float64 `json:"part,omitzero"`

	// Limit is the adaptive concurrency limit of this process, or 0 if there is none. InFlight counts the
	// requests of this process, except for long-lived ones such as streams.
	Limit    int `json:"limit,omitzero"`
	InFlight int `json:"in_flight,omitzero"`

	// Pushback is how much longer retries wait because the endpoint has asked two members to back off, for
	// example with Retry-After. First attempts do not wait.
	Pushback time.Duration `json:"pushback,omitzero"`

	// Evidence is what a restriction is based on, and Age is how old that is.
	Evidence Evidence      `json:"evidence,omitzero"`
	Age      time.Duration `json:"age,omitzero"`

	// Override is the override that decides the State or, if there is none, that turns retries off. Routing
	// is the one that drains or prefers the endpoint. Do not modify them.
	Override *Override `json:"override,omitempty"`
	Routing  *Override `json:"routing,omitempty"`
}
