package backoff

import "fmt"

// maxDoublings is a retry number at which even a base of 1 ns has reached any maximum.
const maxDoublings = 64

// String returns the longest delays before the first and the last retry. It adds MaxRetryAfter,
// unless that is the default.
func (b Backoff) String() string {
	s := fmt.Sprintf("%v to %v", b.Longest(1, 0), b.Longest(maxDoublings, 0))
	if limit := b.maxRetryAfter(); limit != b.defaultMaxRetryAfter() {
		s += fmt.Sprintf(" asked %v", max(limit, 0))
	}
	if b.Min > 0 {
		s += fmt.Sprintf(" at least %v", b.Min)
	}
	return s
}
