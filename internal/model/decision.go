package model

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Decision is a change in how calls to an endpoint are handled.
type Decision struct {
	At       time.Time     `json:"at"`                 // when it was decided
	Endpoint string        `json:"endpoint"`           // which the decision is about
	Source   Source        `json:"source"`             // who decided; local also when the cluster or an operator ceases to
	State    string        `json:"state"`              // closed, half-open, open or dimmed
	Phi      float64       `json:"phi"`                // fraction of first tries that may go
	Retries  coord.Mode    `json:"retries"`            // which retries may go
	Evidence Evidence      `json:"evidence,omitzero"`  // what it rests on
	Age      time.Duration `json:"age,omitzero"`       // of the evidence, when it was decided
	Override *Override     `json:"override,omitempty"` // of an operator that counts
	Routing  *Override     `json:"routing,omitempty"`  // by which an operator has calls move
	Avoided  *Avoidance    `json:"avoided,omitempty"`  // set if first attempts begin to avoid it, or cease to (Share 0); the rest is as before
}
