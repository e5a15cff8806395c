package model

import (
	"fmt"
	"time"
)

// Grant is a raised retry ratio for an endpoint, as aggregators of earlier releases issue it. This
// release issues no grants, because successful calls earn retry tokens instead.
type Grant struct {
	Retries  float64       `json:"retries"`           // retries earned per first attempt; a budget may cap it
	Evidence Evidence      `json:"evidence,omitzero"` // what the grant is based on
	Age      time.Duration `json:"age,omitzero"`      // age of the evidence
}

// String describes the grant in one sentence.
func (g Grant) String() string {
	if g.Retries == 0 {
		return "no extra retries are granted"
	}
	return fmt.Sprintf("%.3g retries per first attempt are granted", g.Retries)
}
