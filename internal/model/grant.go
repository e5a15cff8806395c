package model

import (
	"fmt"
	"time"
)

// Grant is how many retries members of earlier releases let a first attempt to an endpoint earn, if that is more than usual.
// Nobody is granted any more: successes pay for retries.
type Grant struct {
	Retries  float64       `json:"retries"`           // that a first try may earn; a budget may have a limit of its own
	Evidence Evidence      `json:"evidence,omitzero"` // what that rests on
	Age      time.Duration `json:"age,omitzero"`      // of the evidence
}

func (g Grant) String() string {
	if g.Retries == 0 {
		return "no extra retries are granted"
	}
	return fmt.Sprintf("%.3g retries a first try are granted", g.Retries)
}
