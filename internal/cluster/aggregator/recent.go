package aggregator

import "time"

// The smoothed counts cover smoothingTimeouts caller timeouts, and at least minSmoothingPeriod. With a
// long timeout, throttling lasts so long that a short average would fall by chance.
const (
	smoothingTimeouts  = 0.5
	minSmoothingPeriod = 1500 * time.Millisecond
)

// recentOutcomes are the smoothed successes and timeouts of a tick. They are 32 bits wide because every
// endpoint has them.
type recentOutcomes struct{ ok, slow float32 }

func (r *recentOutcomes) add(obs *observation) {
	weight := float32(Tick.Seconds() / max(smoothingTimeouts*obs.timeout, minSmoothingPeriod.Seconds()))
	r.ok += weight * (float32(obs.ok) - r.ok)
	r.slow += weight * (float32(obs.slow) - r.slow)
}
