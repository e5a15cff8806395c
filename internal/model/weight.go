package model

import "fmt"

// Part is an endpoint's weight after load balancing, as a fraction of its configured
// weight. It is set only if the endpoint receives clearly fewer first attempts because it is more
// loaded than its siblings. 0 means that the endpoint has its full weight.
type Part float64

// String describes the weight in words.
func (p Part) String() string {
	if p == 0 {
		return "has its full weight"
	}
	return fmt.Sprintf("has %.0f %% of its weight: it is more loaded than its siblings", 100*float64(p))
}
