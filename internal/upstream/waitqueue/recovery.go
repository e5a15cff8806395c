package waitqueue

import (
	"math"
	"time"
)

// This file ends an outage, and keeps the queue from taking its backlog for a new fault.
//
// A backlog looks like one: the queue is long, its oldest calls expire or time out, and the fleet's
// pacing rejects others. Giving up then would evict calls that are about to be served. An outage that
// has ended therefore counts towards none of the limits at which the queue gives up. The one exception is
// a relapse, which adds the length of the last outage to the new one; see health.relapsed.

// minBacklogOutage is the shortest outage that explains a backlog. An overloaded server has shorter
// gaps between its responses.
const minBacklogOutage = 2 * time.Second

// Recovered ends an outage on the evidence of another process, or because its cause may be gone. It
// releases no call itself: slow start begins with this queue's own next success.
//
// downFor is how long the endpoint that is back has been down, or 0 if none is known to be back. If
// a small standby has served meanwhile, the queue has seen that outage as an overload.
func (q *Core) Recovered(now, downFor time.Duration) {
	q.explainBacklog(now, downFor)
	if !q.down {
		return
	}
	q.endOutage(now)
	q.down = false
	q.failedCalls = 0
	q.failingSince = 0
	q.pausedTo = 0
	q.probe = nil
	q.pending = nil
	q.nextProbe = min(q.nextProbe, q.lastProbe+MinProbeInterval)
	for _, c := range q.main.calls {
		c.request.ProbeAt = now
	}
}

// endOutage prepares the release of the backlog, if the service has been down for some time.
func (q *Core) endOutage(now time.Duration) {
	if !q.down || now-q.downSince < DefaultProbeInterval {
		return
	}
	q.explainBacklog(now, now-q.downSince)
	q.upSince = now
	q.expected = 0
	q.fastest = math.MaxInt64
	q.returned = lowestMean{last: q.median}
	q.downtime = max(min(now-q.downSince+q.carried, q.outageLimit()-minOutageWait), 0)
	for _, l := range []*lane{&q.main, &q.backoff} {
		if len(l.calls) == 0 {
			continue
		}
		oldest := l.oldest()
		arrivalPeriod := max(now-oldest.since, q.baseline, DefaultProbeInterval)
		l.size = 0
		l.rate = max(l.rate, float64(len(l.calls))/arrivalPeriod.Seconds())
	}
}

// explainBacklog discards the evidence of an overload that has accumulated in an outage of the given
// length, which has just ended. Older evidence stays, or recurring outages would hide a lasting overload.
func (q *Core) explainBacklog(now, outage time.Duration) {
	if outage < minBacklogOutage {
		return
	}
	for _, l := range []*lane{&q.main, &q.backoff} {
		if l.overloadedSince > now-outage {
			l.overloaded = false
		}
		if l.rate == 0 { // Otherwise the lane has not even drained the backlog of the last outage.
			l.standingSince = min(l.standingSince+outage, now)
		}
		l.restartGrowth(now)
	}
}

// inherited returns how much of the last outage counts towards the present one.
func (h *health) inherited() time.Duration {
	if !h.relapsed {
		return 0
	}
	return h.carried
}

// racesWithRecovery reports whether an outage has ended so recently that a call which joins now may have
// been rejected before that. Such a rejection must not resume the outage.
func (q *Core) racesWithRecovery(now time.Duration) bool {
	return !q.down && q.upSince != 0 && now-q.upSince < MinProbeInterval
}
