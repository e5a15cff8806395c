package backoff

import "fmt"

const many = 64 // after so many doublings even a nanosecond is longer than any wait

// String returns the longest waits before the first and before the last retry. It adds the
// longest wait that an endpoint may ask for, unless that is the default.
func (b Backoff) String() string {
	s := fmt.Sprintf("%v to %v", b.Longest(1, 0), b.Longest(many, 0))
	if most := b.maxAsked(); most != b.defaultAsked() {
		s += fmt.Sprintf(" asked %v", max(most, 0))
	}
	return s
}
