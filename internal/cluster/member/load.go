package member

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
)

// Load is this member's demand for a service, and the number of replicas. Both determine the size
// of the retry budget.
type Load struct {
	Service string
	Rate    uint64 // first attempts in the last second
	Members int    // live members that run the same program, this one included
}

// measure outputs, once a second, the demand for each service in use since the last measurement.
func (n *Member) measure(now time.Duration) {
	elapsed := now - n.measured
	if elapsed < time.Second-aggregator.Tick/2 {
		return
	}
	n.measured = now
	for _, s := range n.services.All() {
		if s.used {
			n.out.Loads = append(n.out.Loads, Load{s.name, uint64(float64(s.demand)/elapsed.Seconds() + .5), max(n.replicas, 1)})
			s.demand = 0
		}
	}
}
