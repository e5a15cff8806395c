package waitqueue

import (
	"math"
	"time"
)

// This file ends an outage, and prepares the release of its backlog.

// Recovered ends an outage on the evidence of another process, or because its cause may be gone. It
// releases no call itself: slow start begins with this queue's own next success.
func (q *Core) Recovered(now time.Duration) {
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
	q.upSince = now
	q.expected = 0
	q.fastest = math.MaxInt64
	q.returned = lowestMean{last: q.median}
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

// racesWithRecovery reports whether an outage has ended so recently that a call which joins now may have
// been rejected before that. Such a rejection must not resume the outage.
func (q *Core) racesWithRecovery(now time.Duration) bool {
	return !q.down && q.upSince != 0 && now-q.upSince < MinProbeInterval
}
