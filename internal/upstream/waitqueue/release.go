package waitqueue

import "time"

// This file has the slow start, by which successes release waiting calls.

const (
	// saturatedStreak is how many successes in a row release one call to a saturated server. Each
	// rejection costs such a server capacity, so retries at the usual pace would keep it saturated
	// long after the cause has gone.
	saturatedStreak = 3

	// urgency is how long before its expiry a waiting call gets the turn of a new call at the latest.
	// It also does once it has used half of its time.
	urgency = time.Second
)

// Succeeded records a successful attempt, and releases calls by slow start. c is nil unless the
// attempt belongs to a call that was released. It reports whether that call has ended an outage.
func (q *Core) Succeeded(now time.Duration, c *Call, s Success) (recovered bool) {
	recovered = q.down && c != nil
	if q.down && now-q.downSince >= growthPeriod/2 {
		q.main.restartGrowth(now)
		q.backoff.restartGrowth(now)
	}
	q.recordSuccess(now, s.Latency, s.Median)
	q.probe, q.pending, q.pausedTo, q.failingSince = nil, nil, 0, 0
	if c != nil && s.Latency >= probeLease && !q.loaded(s.Latency) && !q.limited {
		q.ramp = max(q.ramp, 2)
	}

	l, paced := &q.main, c != nil && !c.swapped
	if c != nil {
		c.lane.served, c.lane.lastServed = c.lane.served+1, now
		if len(c.lane.calls) > 0 || len(l.calls) == 0 {
			l = c.lane
		}
	}
	latency := min(s.Latency, q.latency) // neither one slow request nor an old average proves a queue
	switch {
	case l == &q.main && q.limited && !q.saturated(now): // the limit rejects what is too much
		q.release(now, l, 2)
	case q.saturated(now):
		if q.streak > 0 && q.streak%saturatedStreak == 0 {
			q.release(now, l, 1)
		}
	case !paced:
		if !q.loaded(latency) && now-l.lastRelease >= s.Latency { // one more call in each round trip
			q.release(now, l, 1)
		}
	case !q.loaded(q.latency):
		q.release(now, l, 2)
	case !q.loaded(latency / 2):
		q.release(now, l, 1)
	default: // this halves the released calls in flight in each round trip
		if l.skip = !l.skip; !l.skip {
			q.release(now, l, 1)
		}
	}
	return recovered
}

// Recovered ends an outage on the evidence of another process. It releases no call itself: slow start
// begins with this queue's own next success.
func (q *Core) Recovered(now time.Duration) {
	if !q.down {
		return
	}
	q.main.restartGrowth(now)
	q.backoff.restartGrowth(now)
	q.down, q.failedCalls, q.failingSince, q.upSince, q.expected = false, 0, 0, now, 0
	q.probe, q.pending, q.nextProbe = nil, nil, now
	for _, c := range q.main.calls {
		c.request.ProbeAt = now
	}
}

// rampUp is the slow start for calls that take seconds by their nature, whose round trips would take
// too long for it. It doubles the calls that it releases with each probe interval, until an attempt
// fails or is rejected.
func (q *Core) rampUp(now time.Duration) {
	switch {
	case len(q.main.calls) == 0:
		q.ramp = 0
	case now < q.nextRamp:
	case q.ramp > 0 || q.reachable(now):
		n := max(q.ramp, 1)
		q.ramp, q.nextRamp = min(2*n, q.MaxCalls), now+DefaultProbeInterval
		q.release(now, &q.main, min(n, len(q.main.calls)))
	}
}

func (q *Core) release(now time.Duration, l *lane, n int) {
	for ; n > 0; n-- {
		if c := q.next(now, l); c != nil {
			l.lastRelease = now
			q.wake(c, Released)
		}
	}
}

// next returns the next call of a lane, or nil. It first ends the wait of calls that can no longer
// get a response before their deadline, since the server's work on them would be wasted.
func (q *Core) next(now time.Duration, l *lane) *Call {
	for len(l.calls) > 0 {
		c := l.calls[0]
		if d := c.request.Deadline; d == 0 || d-now > q.expected {
			return c
		}
		l.miss(now)
		q.wake(c, Expired)
	}
	return nil
}

// Ahead returns how many calls in the main lane have precedence over a new call. If the next one is
// served newest first, none has.
func (q *Core) Ahead() int {
	if len(q.main.calls) == 0 || q.main.calls[0].request.NewestFirst {
		return 0
	}
	return len(q.main.calls)
}

// Urgent reports whether the next call of the main lane is about to expire while a backlog drains.
func (q *Core) Urgent(now time.Duration) bool {
	if q.down || q.limited || len(q.main.calls) == 0 {
		return false
	}
	next := q.main.calls[0]
	return next.request.LastChance && next.shortOfTime(now)
}

// shortOfTime reports whether the call has used half of its wait, or is within urgency of its end.
func (c *Call) shortOfTime(now time.Duration) bool {
	return c.request.Until-now <= max(urgency, now-c.since)
}

// swap releases the next call of the main lane in the place of a new call that has joined it. The
// server gets the same load as if the new call had been sent.
func (q *Core) swap(now time.Duration) {
	if c := q.next(now, &q.main); c != nil {
		q.wake(c, Released)
		c.swapped = true
	}
}
