package aggregator

import (
	"math"

	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	// probeRate is the mean number of probes per second from the whole fleet.
	probeRate = 3.2
	// minStalledRate is the lowest probe rate, per second, at an unresponsive endpoint, which may
	// queue the probes.
	minStalledRate = 1.0
	// baseProbeGain is the fraction of the mean rate that applies just after a probe. It offsets the
	// higher rates during gaps.
	baseProbeGain = 0.625
	// probesPerDoubling is the length of a gap, in probes at the mean rate, for which the rate
	// doubles once. It is one tick at probeRate.
	probesPerDoubling = 0.8
	// maxProbeDoublings limits the burst that members send before the first probe is reported.
	maxProbeDoublings = 3
)

// probePacer shortens the longest gaps between the fleet's probes, because a gap delays the
// recovery of every member.
//
// Members probe independently of each other. At a constant rate their probes would form a Poisson
// process, and one recovery in a hundred would go unnoticed for 1.5 s. So the rate starts below the
// mean after each probe, and doubles while no further one is reported. A member that reports false
// probes can only keep the rate at its base.
type probePacer struct {
	gap      float64 // probes that the mean rate would have sent since the last reported one
	inFlight float64 // attempts of all reporters in the previous tick
}

// observe records whether any member has sent an attempt in this tick. It counts in-flight attempts
// too, since the probe of an unresponsive endpoint has no outcome until it times out.
func (p *probePacer) observe(t *Pool) {
	var inFlight, completed float64
	for r := range t.all {
		inFlight += float64(r.inFlight)
		completed += r.outcomes()
	}
	if completed+inFlight > p.inFlight {
		p.gap = 0
	}
	p.inFlight = inFlight
}

// next returns the expected number of probes for the next tick of an outage. demand is the fleet's
// calls per second.
func (p *probePacer) next(state model.OutageState, demand float64) float64 {
	rate := probeRate
	if state == model.Unresponsive {
		rate = min(max(stalledProbeFraction*demand, minStalledRate), probeRate)
	}
	doublings := min(max(p.gap/probesPerDoubling-1, 0), maxProbeDoublings)
	mean := rate * Tick.Seconds()
	p.gap += mean
	return mean * baseProbeGain * math.Exp2(doublings)
}
