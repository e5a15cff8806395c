package main

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// The indexes of the incidents, and of the services that have them.
const (
	stallIncident = iota
	outageIncident
	failoverIncident
)

// period is an interval of time since the start of the demo.
type period struct{ from, to time.Duration }

func (p period) contains(t time.Duration) bool { return t >= p.from && t < p.to }

// incident is a fault of one service's primary server.
type incident struct {
	service string
	about   string
	state   testbed.State // of the primary during the fault
	standby bool
	fault   period
	traffic period // when the service is called
}

// incidents returns the schedule of the demo. The stalled service is called until the end, to
// measure its recovery. The other two incidents take the last 14 s, or less in a short run.
func incidents(s settings) []incident {
	end, stallEnd := s.traffic(), s.stallAt+s.stall
	step := min((end-stallEnd)/20, time.Second)
	return []incident{
		stallIncident: {
			service: "stock", about: "Stall: the only server stops working",
			fault: period{s.stallAt, stallEnd}, traffic: period{0, end},
		},
		outageIncident: {
			service: "search", about: "Outage: the only server returns 503",
			state: testbed.State{Refuses: true, Share: 1},
			fault: period{end - 13*step, end - 10*step}, traffic: period{end - 14*step, end - 7*step},
		},
		failoverIncident: {
			service: "payments", about: "Failover: there is a standby, and the primary returns 503",
			state: testbed.State{Refuses: true, Share: 1}, standby: true,
			fault: period{end - 6*step, end}, traffic: period{end - 7*step, end},
		},
	}
}

// arrivals draws the times at which one member's calls are due, as a Poisson process.
func arrivals(s settings, member int) []time.Duration {
	return testbed.Arrivals(s.seed, member, s.capacity*s.load/float64(s.members), s.traffic())
}
