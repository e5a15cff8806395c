package aggregator

const (
	// probeRate is the mean number of probes per second from the whole fleet.
	probeRate = 3.2
	// minStalledRate is the lowest probe rate, per second, at an unresponsive endpoint, which may
	// queue the probes.
	minStalledRate = 1.0
	// stalledProbeLoad is the processing time, in seconds, that the probes of one second may add to
	// that queue. It allows a higher rate at an endpoint whose requests are cheap.
	stalledProbeLoad = 0.1
)

// stalledProbeRate returns the target probe rate at an unresponsive endpoint. demand is the fleet's
// calls per second, and baseline the endpoint's latency in seconds, or 0 if unknown.
func stalledProbeRate(demand, baseline float64) float64 {
	rate := max(stalledProbeFraction*demand, minStalledRate)
	if baseline > 0 {
		rate = max(rate, stalledProbeLoad/baseline)
	}
	return min(rate, probeRate)
}
