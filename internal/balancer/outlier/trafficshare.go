package outlier

import (
	"math"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	trafficPeriodSeconds = 20. // seconds over which attempts are counted
	maxReportedShare     = .85 // a traffic share above this is reported as complete
	shortfallDeviations  = 3.  // standard deviations by which the traffic must fall short
)

// trafficShare measures which fraction of its weighted share of this process's attempts an endpoint
// gets. It is only displayed, and decides nothing.
type trafficShare struct {
	attempts float64       // count of attempts, which decays over trafficPeriodSeconds
	share    atomic.Uint64 // a model.Part
}

// count adds the attempts of the last dt seconds.
func (p *trafficShare) count(got, dt float64) {
	p.attempts = p.attempts*math.Exp(-dt/trafficPeriodSeconds) + got
}

// updateTrafficShares computes the traffic shares of the siblings. A shortfall is reported only for
// an endpoint with above-average latency, because one that fails occasionally gets fewer calls too.
func updateTrafficShares(siblings []Sibling) {
	var got, weights, latencies, n float64
	for _, s := range siblings {
		if !s.Incomparable {
			got += s.Stats.traffic.attempts
			weights += s.Weight
			latencies += s.Stats.RecentLatency()
			n++
		}
	}
	for _, s := range siblings {
		c := s.Stats
		is := 0.0
		due := got * s.Weight / weights
		clearShortfall := due-c.traffic.attempts > shortfallDeviations*math.Sqrt(due) && c.traffic.attempts < maxReportedShare*due
		if !s.Incomparable && clearShortfall && c.RecentLatency() > latencies/n {
			is = max(c.traffic.attempts/due, .01)
		}
		c.traffic.share.Store(math.Float64bits(is))
	}
}

// TrafficShare returns which fraction of its weighted share of this process's attempts the endpoint
// gets, or 0 if it gets about all of it. On a nil Stats it returns 0.
func (c *Stats) TrafficShare() model.Part {
	if c == nil {
		return 0
	}
	return model.Part(math.Float64frombits(c.traffic.share.Load()))
}
