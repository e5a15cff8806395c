package member

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
)

// Load is the demand of this member for a service, and the number of members. The retry budget
// is sized by both.
type Load struct {
	Service string
	Rate    uint64 // first attempts in the last second
	Members int    // live members that run the same program, this one included
}

// measure reports once a second the demand for the services in use since the last time.
func (n *Member) measure(now time.Duration) {
	elapsed := now - n.measured
	if elapsed < time.Second-aggregator.Tick/2 {
		return
	}
	n.measured = now
	for _, s := range n.services.All() {
		if s.used {
			n.out.Loads = append(n.out.Loads, Load{s.name, uint64(float64(s.wanted)/elapsed.Seconds() + .5), max(n.replicas, 1)})
			s.wanted = 0
		}
	}
}
