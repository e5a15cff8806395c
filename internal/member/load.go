package member

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/law"
)

// Load is the demand of this member for a service, and the number of members. The retry budget
// is sized by both.
type Load struct {
	Service string
	Rate    uint64 // first attempts in the last second
	Members int    // live members that run the same program, this one included
}

// measure reports once a second the demand for the services in use since the last time.
func (n *Member) measure(now time.Duration, samples []Samples) {
	elapsed := now - n.measured
	if elapsed < time.Second-law.Tick/2 {
		return
	}
	n.measured = now
	for _, u := range samples {
		s := n.use(u.Service)
		if s == nil {
			continue
		}
		var demand uint64
		for i := range u.Endpoints {
			e := &u.Endpoints[i]
			if v := s.views.Get(e.Endpoint); v != nil {
				demand += e.Totals.Demand - v.demand
				v.demand = e.Totals.Demand
			}
		}
		rate := float64(demand)/elapsed.Seconds() + .5
		n.out.Loads = append(n.out.Loads, Load{s.name, uint64(rate), max(n.replicas, 1)})
	}
}
