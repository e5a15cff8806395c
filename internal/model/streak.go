package model

import "sync/atomic"

// Streak tracks whether an endpoint's most recent outcomes were all successes. The zero Streak has
// seen no failure. It is safe for concurrent use.
type Streak struct{ needed atomic.Int32 } // successes still needed to be clean

// cleanAfter is how many successes in a row make an endpoint clean. With one failure in a thousand
// it is clean 98 % of the time, with one in ten 12 %, and with one in two never.
const cleanAfter = 20

// Add records an outcome. A success costs only an atomic load, unless it closely follows a failure.
func (s *Streak) Add(o Outcome) {
	switch {
	case o.Failed():
		s.needed.Store(cleanAfter)
	case o == Success && s.needed.Load() > 0:
		s.needed.Add(-1)
	}
}

// Clean reports whether cleanAfter successes have followed the last failure, if there was one.
func (s *Streak) Clean() bool { return s.needed.Load() <= 0 }
