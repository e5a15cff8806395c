package outlier

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Probing of an ejected endpoint.
const (
	maxProbeRate       = 0.5              // most probes per second
	maxProbeFraction   = 0.004            // most probes, as a share of all first attempts
	minStepInterval    = time.Second      // shortest time between two steps of the recovery
	minStepOutcomes    = 3                // outcomes that a step needs
	singleOutcomeAfter = 10 * time.Second // time after which one outcome is enough for a step
	probeHysteresis    = 1.3              // factor by which the probe share must be off to be corrected
)

// probeShare returns the share of its first attempts that an ejected endpoint keeps as probes.
func (d *Detector) probeShare(s *sibling) float64 {
	return min(maxProbeRate, maxProbeFraction*d.rate) / max(s.share*d.rate, .001)
}

// evaluateProbes doubles the traffic of an ejected endpoint if its attempts are as good as those of
// its siblings, and otherwise returns it to the probe share.
func (d *Detector) evaluateProbes(s *sibling, base *baseline) {
	age := d.now - s.since
	if age < minStepInterval {
		return
	}
	n := s.recent.ended()
	if n < minStepOutcomes && (age < singleOutcomeAfter || n == 0) {
		return // There are too few outcomes to judge.
	}
	failing := s.recent.ok == 0 || s.recent.failureRatio() > failureThreshold(base.failureRatio, failureMargin, n)
	slow := s.recent.slowRatio() > failureThreshold(base.slowRatio, failureMargin, s.recent.ok)
	pilingUp := s.inFlight > 3+2*base.inFlight
	s.working = s.recent.failureRatio() < maxWorkingFailureRatio && !slow && !pilingUp
	if failing || slow || pilingUp {
		s.persistent = true
		if least := min(d.probeShare(s), .5); s.admitted > probeHysteresis*least || probeHysteresis*s.admitted < least {
			d.setAdmitted(s, least)
		} else {
			d.setAdmitted(s, s.admitted)
		}
		return
	}
	if s.fault != inspect.FaultFails && !s.persistent {
		s.toleratedTicks = min(s.toleratedTicks+1, maxToleratedTicks)
	}
	s.persistent = true
	d.setAdmitted(s, 2*s.admitted)
}
