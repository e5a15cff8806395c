package model

import "sync/atomic"

// Streak tells whether an endpoint's last outcomes were successes. The zero Streak has seen no failure.
// It is safe for concurrent use.
type Streak struct{ lacks atomic.Int32 } // successes that are lacking since the last failure

// cleanAfter is how many successes in a row make an endpoint clean. With one failure in a thousand
// it is clean 98 % of the time, with one in ten 12 %, and with one in two never.
const cleanAfter = 20

// Add adds an outcome. A success is a read only, unless there was a failure shortly before.
func (s *Streak) Add(o Outcome) {
	switch {
	case o == Failure || o == Slow:
		s.lacks.Store(cleanAfter)
	case o == Success && s.lacks.Load() > 0:
		s.lacks.Add(-1)
	}
}

// Clean reports whether the last outcomes were successes.
func (s *Streak) Clean() bool { return s.lacks.Load() <= 0 }
