package model

import "fmt"

// Part is how much an endpoint gets of the first attempts that its weight gives it, if that is clearly less than all
// because it has more to do than others that are equally near. 0 means that it gets its part.
type Part float64

func (p Part) String() string {
	if p == 0 {
		return "gets its part"
	}
	return fmt.Sprintf("gets %.0f %% of its part: it has more to do", 100*float64(p))
}
