package model

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Decision is a change in how calls to an endpoint are handled.
type Decision struct {
	At         time.Time         `json:"at"`                 // when the decision was made
	Endpoint   string            `json:"endpoint"`           // the endpoint that it applies to
	Source     inspect.Source    `json:"source"`             // who decided; local when the cluster or an operator stops deciding
	State      string            `json:"state"`              // closed, half-open, open or dimmed (throttled)
	AdmitRatio float64           `json:"phi"`                // admit ratio: fraction of first attempts that may be sent
	Retries    inspect.RetryMode `json:"retries"`            // which retries may be sent
	Evidence   inspect.Evidence  `json:"evidence,omitzero"`  // what the decision is based on
	Age        time.Duration     `json:"age,omitzero"`       // age of the evidence at the time of the decision
	Override   *inspect.Override `json:"override,omitempty"` // the override that applies, if any
	Routing    *inspect.Override `json:"routing,omitempty"`  // the override that redirects calls, if any
	// Ejection is set if the decision ejects the endpoint, or ends its ejection (Share is then 0).
	// The other restrictions are unchanged by such a decision.
	Ejection *Avoidance `json:"avoided,omitempty"`

	// SharedBreaker is set if the shared circuit breaker is open. AdmitRatio then only stands for the probes.
	SharedBreaker bool `json:"shared_breaker,omitzero"`
}
