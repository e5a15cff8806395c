package outlier

// SiblingTally counts the siblings of an overdue endpoint, to decide whether that endpoint is left to
// load balancing and ejection. The zero value is that of an endpoint without siblings.
type SiblingTally struct {
	healthy, overdue int
	busiest          int // the most attempts in flight at a healthy one
}

// AddHealthy counts a healthy sibling with its attempts in flight.
func (s *SiblingTally) AddHealthy(inFlight int) {
	s.healthy++
	s.busiest = max(s.busiest, inFlight)
}

// AddOverdue counts a sibling that is overdue too.
func (s *SiblingTally) AddOverdue() { s.overdue++ }

// Balances reports whether load balancing already keeps most calls from the overdue endpoint, which
// has inFlight attempts in flight. The few calls that it still gets must not be withheld then: they show
// its recovery, and without them a partial ejection grows into a full one.
func (s *SiblingTally) Balances(inFlight int) bool {
	if s.overdue >= s.healthy {
		// Counting this endpoint, most are overdue. The balancer then often draws two overdue
		// endpoints, and outlier ejection may remove only half of all endpoints.
		return false
	}
	return !exceedsSibling(float64(inFlight), float64(s.busiest))
}
