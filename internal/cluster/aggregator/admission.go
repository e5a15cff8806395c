package aggregator

import "time"

// Tick is the interval at which members report and aggregators decide.
const Tick = 250 * time.Millisecond

const (
	// targetFraction places the target latency between the baseline (0) and the caller timeout (1),
	// as in package limiter.
	targetFraction = .5
	// queueingFraction places, on the same scale, the latency above which the endpoint has a queue.
	queueingFraction = .1
	// targetUtilization is the share of the capacity to use, so that the queue drains.
	targetUtilization = .8
	// fastGrowth multiplies the admit ratio in each feedback period while the admitted rate is well
	// below the known capacity.
	fastGrowth = 3.
	// slowGrowth replaces fastGrowth near the known capacity. Larger values overloaded the endpoint
	// repeatedly.
	slowGrowth = 1.2
	// feedbackDelay is the time in seconds from a call to the decision that reflects it, excluding
	// the call's latency. Their sum is the feedback period.
	feedbackDelay = .5
	// resumeFraction is the share of the known capacity that is admitted as soon as an unresponsive
	// endpoint responds again.
	resumeFraction = .8
	// minSampleSize is the number of attempts needed to judge an endpoint. In particular, this many
	// missed responses in a row make it unresponsive; fewer can be chance.
	minSampleSize = 20
	// minAdmitRPS is the number of calls per second that are admitted as probes under any load.
	minAdmitRPS = 3.
	// minAdmitFraction is the same floor as a share of the demand. The larger of the two applies.
	minAdmitFraction = .01
	// stalledProbeRPS is the lower floor, in calls per second, for an endpoint that stays
	// unresponsive. It may have to work through all these calls when it recovers.
	stalledProbeRPS = .5
	// stalledProbeFraction is that floor as a share of the demand. The larger of the two applies,
	// but never more than the normal floor.
	stalledProbeFraction = .05
	// smoothingSamples is the number of responses in a tick below which throughput and latency are
	// averaged over several ticks.
	smoothingSamples = 10
	// unhealthyFailureRate is the failure rate above which an endpoint is not healthy.
	unhealthyFailureRate = .07
	// rebalancingThreshold is the share of calls moved to siblings from which high latency is left
	// to rebalancing: the siblings evidently have spare capacity.
	rebalancingThreshold = .25
	// retriesPerSuccess is the number of retries that a success earns at members of earlier
	// releases; see Decision.Grant.
	retriesPerSuccess = 1.5

	// stalledProbeAfter is the time without a response after which the lower floor applies.
	stalledProbeAfter = 2 * time.Second
	// rebaselineAfter is how long only probes must have been admitted before high latency is
	// accepted as the new baseline, because load cannot be its cause.
	rebaselineAfter = time.Second
)

// controller is the admission controller, which sets the admit ratio. The package comment has its
// rules.
type controller struct {
	admitRatio        float64       // share of the calls that are admitted
	baseline          float64       // latency without queueing, in seconds
	latency           float64       // current latency, in seconds
	lastRate          float64       // responses per second in the previous tick
	throughput        float64       // responses per second, smoothed over more ticks if there are few
	capacity          float64       // throughput when the endpoint last had a queue, or was healthy
	lossRate          float64       // attempts per second that get no response
	unresponsiveSince time.Duration // 0 while the endpoint responds
	lastSuccess       time.Duration // when any reporter last had a success
	lastQueued        time.Duration // when the latency of successes last showed a queue
	recoveredAt       time.Duration // when the endpoint last ceased to be unresponsive
	admitAllUntil     time.Duration // all calls are admitted until then; see contradicted
	probingSince      time.Duration // since when only probes are admitted; 0 if more are
	shedding          shedDetector
	wasSlow           bool // latency was above the target in the previous tick
	soleWitness       bool // the endpoint is unresponsive according to its only reporter
}

func newController() controller { return controller{admitRatio: 1} }

// observation summarizes the reports of one tick.
type observation struct {
	demand         float64 // calls per second that callers want to make
	ok             float64 // attempts that succeeded in this tick
	fast           float64 // attempts that failed quickly
	slow           float64 // attempts that failed slowly, mostly by timing out
	latency        float64 // mean latency of the successes, in seconds
	inFlight       float64 // in-flight attempts that are not overdue
	missing        float64 // attempts that are overdue, or have timed out since the last success
	succeeding     int     // reporters with a success in this tick, or recently during a stall
	rejected       int     // reporters with fast failures
	waiting        int     // reporters with overdue or timed-out attempts
	present        int     // reporters with recent traffic
	timeout        float64 // caller timeout, in seconds
	rebalanced     float64 // share of the calls moved to siblings; see package rebalance
	effectiveRatio float64 // admit ratio that members apply; see Aggregator.effectiveRatio
}

// step updates the admit ratio for one tick and returns the reason for its value.
func (r *controller) step(now time.Duration, t *observation) Why {
	demand, dt := max(t.demand, .01), Tick.Seconds()
	if t.ok > 0 {
		r.lastSuccess = now
	}
	floor := r.minRatio(now, demand)
	x := r.measureThroughput(t)
	t.latency = r.smoothLatency(t)
	if t.ok > 0 && (r.baseline == 0 || t.latency < r.baseline) {
		r.baseline = t.latency
	}
	target, queue := r.baseline+targetFraction*(t.timeout-r.baseline), r.baseline+queueingFraction*(t.timeout-r.baseline)
	if t.ok > 0 && t.latency > queue {
		r.lastQueued = now
	}
	// Cap the in-flight count at twice what Little's law predicts. The rest are streams and other
	// long-lived calls.
	inFlight := min(t.inFlight, 2*t.latency*x+1)
	// If latency is within the target, attempts that get no response are lost rather than queued.
	if r.lossRate += (t.slow/dt - r.lossRate) * .1; t.latency <= target {
		inFlight = max(inFlight-r.lossRate*t.timeout, 0)
	}
	if r.admitRatio = t.effectiveRatio; r.admitRatio > 2*floor {
		r.probingSince = 0
	} else if r.probingSince == 0 {
		r.probingSince = now
	}
	reason := Healthy
	if r.contradicted(now, t) {
		return Returns
	}
	switch late := t.rebalanced < rebalancingThreshold && (t.latency > target || t.latency > queue && (r.admitRatio < 1 || inFlight > target*x)); {
	case t.ok == 0 && t.missing >= minSampleSize && hasQuorum(t.waiting, t.present):
		if r.unresponsiveSince == 0 {
			r.unresponsiveSince = now
		}
		floor = r.minRatio(now, demand)
		r.admitRatio, reason = floor, Silent
		r.soleWitness = t.present == 1
	case t.ok == 0:
		if r.admitRatio < 1 {
			reason = Silent
		}
	case r.unresponsiveSince > 0 && t.latency <= target && hasQuorum(t.succeeding, t.present):
		r.unresponsiveSince, r.recoveredAt, r.admitRatio, reason = 0, now, max(r.admitRatio, resumeFraction*r.capacity/demand), Returns
	case late && r.probingSince > 0:
		if reason = Late; now-r.probingSince > rebaselineAfter+time.Duration(t.latency*float64(time.Second)) {
			r.baseline, reason = t.latency, Returns
		}
	case late && r.recoveredAt > 0 && (now-r.recoveredAt).Seconds() < t.timeout: // these calls were sent before the recovery
		reason = Late
	case late && r.admitRatio == 1 && !r.wasSlow: // one slow tick may be only a pause
		r.wasSlow, reason = true, Late
	case late:
		r.wasSlow, r.capacity, reason = true, x, Late
		r.admitRatio = (x + (targetUtilization*target*x-inFlight)/max(1, t.timeout)) / demand
	case r.admitRatio < 1:
		by := fastGrowth
		// While the capacity is unknown, assume that the endpoint can take all calls.
		if r.capacity > 0 && r.admitRatio*demand > resumeFraction*r.capacity {
			by = slowGrowth
		}
		r.admitRatio *= 1 + (by-1)*dt/(feedbackDelay+t.latency)
		reason = Returns
	default:
		r.wasSlow = false
		r.capacity += (x - r.capacity) * .1
	}
	r.admitRatio = min(max(r.admitRatio, floor), 1)
	if r.shedding.step(t); reason == Healthy && r.shedding.bansRetries() {
		reason = Shedding
	}
	return reason
}

// minRatio returns the floor of the admit ratio. The floor rises as soon as one call succeeds,
// because two members must see a success to confirm a recovery.
func (r *controller) minRatio(now time.Duration, demand float64) float64 {
	n := max(minAdmitRPS, minAdmitFraction*demand)
	if r.unresponsiveSince > 0 && now-r.lastSuccess > stalledProbeAfter {
		n = min(n, max(stalledProbeRPS, stalledProbeFraction*demand))
	}
	return min(n/demand, 1)
}

// measureThroughput updates and returns the endpoint's responses per second, including fast
// failures.
func (r *controller) measureThroughput(t *observation) float64 {
	n := t.ok + t.fast
	now := n / Tick.Seconds()
	x := (now + r.lastRate) / 2
	if n < smoothingSamples && r.throughput > 0 {
		x = r.throughput + (now-r.throughput)*max(n, 1)/(2*smoothingSamples)
	}
	r.lastRate, r.throughput = now, x
	return x
}

// contradicted handles an endpoint that was unresponsive according to its only reporter, when a
// second reporter appears and a call succeeds. It then admits all calls for long enough that all
// aggregators agree, and reports true during that time.
func (r *controller) contradicted(now time.Duration, t *observation) bool {
	if r.soleWitness && r.unresponsiveSince > 0 && t.present > 1 && t.ok > 0 {
		r.unresponsiveSince, r.admitAllUntil = 0, now+time.Second
	}
	if now >= r.admitAllUntil {
		return false
	}
	r.admitRatio = 1
	return true
}

// smoothLatency updates and returns the current latency. A tick with few successes is averaged with
// earlier ones, because some requests are slow at any endpoint.
func (r *controller) smoothLatency(t *observation) float64 {
	if r.latency == 0 || r.unresponsiveSince > 0 {
		r.latency = t.latency
	}
	n := t.ok
	if t.latency < r.latency { // a fast response is strong evidence that there is no queue
		n *= 3
	}
	r.latency += (t.latency - r.latency) * min(n/smoothingSamples, 1)
	return r.latency
}

// hasQuorum reports whether an observation is confirmed by two reporters, or by the only one.
func hasQuorum(reporters, present int) bool { return reporters >= 2 || reporters == 1 && present == 1 }
