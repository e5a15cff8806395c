package limiter

import "time"

// This file has the reaction to an overload that the cluster reports.
//
// A process cannot see the requests of the others, so it mistakes their queue for the baseline. Its
// target latency then rises towards the timeout, and the endpoint wastes its capacity on requests that
// time out. The cluster knows the latency from before the overload. However, a limit that is based on
// that latency starves an endpoint that has become slow for another reason. Only a lower load tells
// the two cases apart, so the processes lower it together, and go on only if latency falls.

const (
	// overflowFraction is the share of the timeout above which the mean latency shows that requests
	// time out in a queue. At a lower mean, they are only the tail of the distribution.
	overflowFraction = 0.8

	// overflowTimeoutShare and minOverflowTimeouts are the timeouts that confirm this. In a queue, many
	// requests time out at once.
	overflowTimeoutShare = 0.25
	minOverflowTimeouts  = 2

	// drainTimeouts is the time, in caller timeouts, within which latency must return to the target.
	drainTimeouts = 3

	// settleDivisor gives the part of the timeout for which latency must stay within the target. A mean
	// of a few responses often meets the target once by chance.
	settleDivisor = 2

	// maxDrain bounds the harm to an endpoint whose latency without load has risen to about the target.
	maxDrain = 30 * time.Second
)

// FleetEvidence is what the members of a cluster have together observed at an endpoint.
type FleetEvidence struct {
	Latency  time.Duration // mean latency of the latest successes
	Baseline time.Duration // mean latency while the endpoint was healthy
	Requests uint64        // requests that have just ended
	Timeouts uint64        // those of them that have timed out
}

// onTarget reports whether the latency is within the target that follows from the fleet's baseline.
func (e FleetEvidence) onTarget(timeout time.Duration) bool {
	return e.Latency <= targetLatency(e.Baseline, timeout)
}

// overflows reports whether the endpoint's queue appears to be longer than the timeout.
func (e FleetEvidence) overflows(timeout time.Duration) bool {
	manyTimeouts := float64(e.Timeouts) >= max(overflowTimeoutShare*float64(e.Requests), minOverflowTimeouts)
	return manyTimeouts && float64(e.Latency) > overflowFraction*float64(timeout)
}

// drain is a period in which the processes of a cluster keep an endpoint's queue short. The zero drain
// is not active.
type drain struct {
	baseline  time.Duration // the fleet's
	end       time.Duration // when it stops, unless latency settles at the target again
	expiry    time.Duration // when it stops in any case
	lastAbove time.Duration // when latency was last above the target
	unproven  bool          // latency has not settled since it began, so no other may begin
}

// update applies the latest evidence. A long queue may empty only after the drain has stopped, which
// then resumes.
func (d *drain) update(now time.Duration, e FleetEvidence, timeout time.Duration) {
	end := now + drainTimeouts*timeout
	if e.overflows(timeout) && !d.unproven {
		*d = drain{baseline: e.Baseline, end: end, expiry: now + maxDrain, unproven: true}
	}
	if !e.onTarget(timeout) {
		d.lastAbove = now
	} else if now-d.lastAbove >= timeout/settleDivisor {
		d.unproven = false
		d.end = end
	}
}

func (d *drain) active(now time.Duration) bool { return now < min(d.end, d.expiry) }

// followOverload adjusts the limit to an overload that the cluster reports. A quiet process would need
// many seconds to see it by itself. The caller must hold l.mu.
func (l *Limiter) followOverload(now time.Duration, req *Request) {
	if l.limitExpired(now) { // The next overload is a new one.
		l.drain = drain{}
	}
	if req.Overloaded {
		l.lastSlow = now
		l.ensureLimit()
		l.drain.update(now, req.Fleet, l.timeout)
	}
	if !l.drain.active(now) {
		return
	}
	l.baseline = min(l.baseline, l.drain.baseline)
	if req.Overloaded {
		l.capAtDemand(req.UsualRate)
	}
}

// capAtDemand lowers the limit to the concurrency that this process's demand would have at the target
// latency, by Little's law. An overloaded endpoint serves less than the demand, so a higher limit only
// lengthens its queue. Responses alone correct the limits of a fleet too late, because each limit starts
// above its own peak.
//
// A process with less demand than meanRate, the mean of the fleet, keeps an equal share. Otherwise it
// would yield to the processes that cause the overload.
func (l *Limiter) capAtDemand(meanRate float64) {
	demand := max(l.rate.current(), meanRate)
	concurrency := max(demand*l.target().Seconds(), 1)
	l.limit = min(l.limit, concurrency)
}
