package aggregator

import "time"

const (
	// slowdownWeight is the weight of a tick in the smoothed counts, which cover about 1.5 s.
	slowdownWeight = 1. / 6
	// slowdownTimeouts is the time, in caller timeouts, that throttling needs to drain a queue.
	slowdownTimeouts = 4
	// slowdownThroughput is the share of its recent peak below which the throughput shows idle capacity.
	slowdownThroughput = 0.7
	// slowdownLatency is the share of the target above which latency has not followed the load. It is
	// above targetUtilization, where the latency of a throttled queue settles.
	slowdownLatency = 0.9
	// stallTimeoutsPerSuccess is the ratio above which timeouts show a long queue or a stall.
	stallTimeoutsPerSuccess = 4
	// A slowdown is assumed to last for slowdownMemoryTimeouts caller timeouts, and at least for
	// minSlowdownMemory. That bounds the harm of a wrong result.
	slowdownMemoryTimeouts = 30
	minSlowdownMemory      = 30 * time.Second
)

// slowdownDetector recognizes an endpoint that has gradually become slow for another reason than load.
//
// An endpoint with a queue works at its capacity, so throttling lowers its latency and leaves its
// throughput. If the throughput falls and latency stays, throttling only loses calls.
type slowdownDetector struct {
	ok, slow   float64 // successes and timeouts per tick, smoothed
	latencySum float64 // seconds per tick that those successes took, smoothed

	throttledSince time.Duration // 0 if calls are not throttled
	peakOK         float64       // the highest value of ok since then

	latency float64       // mean latency in seconds when the slowdown was found; 0 if there is none
	foundAt time.Duration // when that was
}

// active reports whether the endpoint is known to be slow whatever its load.
func (d *slowdownDetector) active() bool { return d.latency > 0 }

// reset discards all conclusions.
func (d *slowdownDetector) reset() {
	d.throttledSince = 0
	d.latency = 0
}

// step applies one tick, and reports whether it has just found a slowdown. target is the target latency.
func (d *slowdownDetector) step(now time.Duration, obs *observation, target float64) (found bool) {
	d.ok += slowdownWeight * (obs.ok - d.ok)
	d.slow += slowdownWeight * (obs.slow - d.slow)
	d.latencySum += slowdownWeight * (obs.latency*obs.ok - d.latencySum)
	latency := mean{n: d.ok, sum: d.latencySum}.value()

	if d.slow > stallTimeoutsPerSuccess*d.ok {
		d.reset()
		return false
	}
	if d.active() {
		recovered := obs.latency < d.latency/2
		memory := max(slowdownMemoryTimeouts*obs.timeout, minSlowdownMemory.Seconds())
		if recovered || (now-d.foundAt).Seconds() >= memory {
			d.reset()
		}
		return false
	}
	if obs.effectiveRatio == 1 && latency <= target {
		d.throttledSince = 0
	}
	if obs.effectiveRatio < 1 && d.throttledSince == 0 {
		d.throttledSince = now
		d.peakOK = 0
	}
	d.peakOK = max(d.peakOK, d.ok)
	if !d.throughputHasFallen(now, obs) || latency <= slowdownLatency*target {
		return false
	}
	return d.accept(now, obs, latency)
}

// throughputHasFallen reports whether throttling has had time to work, and has left the endpoint idle.
func (d *slowdownDetector) throughputHasFallen(now time.Duration, obs *observation) bool {
	if d.throttledSince == 0 {
		return false
	}
	settled := (now - d.throttledSince).Seconds() >= slowdownTimeouts*obs.timeout
	return settled && d.ok <= slowdownThroughput*d.peakOK
}

// accept records a slowdown to a latency that throttling has not lowered, and reports whether it has.
func (d *slowdownDetector) accept(now time.Duration, obs *observation, latency float64) bool {
	if obs.selfLimiting() { // the members' limiters lower the load, and judge the result
		return false
	}
	if obs.ok == 0 || d.slow >= d.ok { // a long queue may still be draining
		return false
	}
	d.latency = latency
	d.foundAt = now
	return true
}
