package law

import "time"

// ordered reports whether most reporters follow an operator's order about the endpoint, and so
// do not apply what the stewards decide.
func (s *Steward) ordered(now time.Duration) bool {
	present, ordered := 0, 0
	for _, r := range s.order {
		if now-r.at < freshReport {
			if present++; r.row.Ordered {
				ordered++
			}
		}
	}
	return 2*ordered > present
}

// rest replaces a tick while operators' orders are in force, since nobody would apply a
// decision. It resets the steward to the state of an endpoint about which nothing is known, so
// that everything starts afresh when the orders end.
func (s *Steward) rest(now time.Duration, t *pooled) {
	s.room = newRoom()
	s.delayRetries(now)
	s.last = s.decide(now, t, Rested, 0)
}
