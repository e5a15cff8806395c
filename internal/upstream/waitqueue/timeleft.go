package waitqueue

import (
	"slices"
	"time"
)

// This file keeps the queue from sending calls that have too little time left for a response.
//
// The most urgent call goes first, so a backlog leaves each call with just the time that the queue asks for.
// If the server has become slower than the queue expects, all those calls time out. No success then
// corrects the estimate, and the breaker and the concurrency limit take the timeouts for a hang. The
// queue therefore also learns from the calls that run out of time; see health.suspected.

const (
	// A call whose attempt has run out of time shows only that the latency is higher. The queue assumes
	// ranOutFactor times as much.
	ranOutFactor = 1.5

	// nearlyAll is the share of a time that counts as all of it. A server that knows the deadline gives
	// up a little earlier, and even the newest call of a queue has waited for a moment.
	nearlyAll = 0.9

	suspectedSamples = 16 // successes over which the suspected latency falls to theirs

	// maxTailFactor caps the tail latency at a multiple of the expected one. The tail stays high for long
	// after a stall.
	maxTailFactor = 3
)

// timeLeft returns the time until the call's deadline. It is valid only if the call has one.
func (c *Call) timeLeft(now time.Duration) time.Duration { return c.request.Deadline - now }

// fullTime returns the time that an attempt has if the wait has not shortened it noticeably.
func (c *Call) fullTime() time.Duration {
	full := time.Duration(nearlyAll * float64(c.timeLeft(c.since)))
	if c.request.Timeout > 0 {
		return min(full, c.request.Timeout)
	}
	return full
}

// shortened reports whether the wait has left the call less than its fullTime.
func (c *Call) shortened(now time.Duration) bool {
	return c.request.Deadline != 0 && c.timeLeft(now) < c.fullTime()
}

// timeouts summarizes the attempts that have timed out since the last success or fast failure.
type timeouts uint8

const (
	noTimeouts    timeouts = iota
	shortTimeouts          // all had lost time by waiting, so the server may only have become slower
	fullTimeouts           // one has had its whole time
)

// recordTimeout records that an attempt of c has timed out.
func (q *Core) recordTimeout(now time.Duration, c *Call) {
	if !c.sentShortened() {
		q.timeouts = fullTimeouts
		return
	}
	q.checkRanOut(now, c)
}

// sentShortened reports whether the call's present attempt had less than its fullTime.
func (c *Call) sentShortened() bool { return c.releasedAt != 0 && c.shortened(c.releasedAt) }

// checkRanOut raises the suspected latency if the attempt of c, which has ended without success, has
// used up the time that its wait had left it.
func (q *Core) checkRanOut(now time.Duration, c *Call) {
	if !c.sentShortened() {
		return
	}
	had := float64(c.timeLeft(c.releasedAt))
	if float64(now-c.releasedAt) < nearlyAll*had {
		return
	}
	q.timeouts = max(q.timeouts, shortTimeouts)
	if q.justRespondedWithin(now, time.Duration(had)) {
		return // The server is not slower. This request has hung.
	}
	q.suspected = max(q.suspected, min(time.Duration(ranOutFactor*had), c.fullTime()))
}

// justRespondedWithin reports whether an attempt has recently succeeded, and responses take less than
// half of the given time.
func (h *health) justRespondedWithin(now, d time.Duration) bool {
	return now-h.lastSuccess < probeLease && h.hasHalved(d)
}

// reviseSuspected applies a success to the suspected latency. spansOutage says that the attempt began
// before the last outage ended, so that it does not count for the expected latency.
func (h *health) reviseSuspected(now, latency time.Duration, spansOutage bool) {
	h.timeouts = noTimeouts
	// A server that had been failing fast has held no request, so this may be its new latency.
	if spansOutage && h.downSince <= h.lastFastFailure && h.lastFastFailure <= now-latency {
		h.suspected = latency
	}
	if h.suspected > latency {
		h.suspected -= (h.suspected - latency) / suspectedSamples
	}
	if h.hasHalved(h.suspected) {
		h.suspected = 0
	}
}

// newest returns the call that has waited least among those that are as well suited as a probe as c.
func newest(now time.Duration, calls []*Call, c *Call) *Call {
	for _, other := range calls {
		if other.request.ProbeAt > now || other.probeCost() > c.probeCost() {
			continue
		}
		if other.request.Class > c.request.Class {
			continue
		}
		if other.since > c.since {
			c = other
		}
	}
	return c
}

// next returns the next call of a lane, or nil. It skips the calls that can no longer
// get a response before their deadline, since the server's work on them would be wasted.
func (q *Core) next(now time.Duration, l *lane) *Call {
	for len(l.calls) > 0 {
		c := l.calls[0]
		if c.request.Deadline == 0 {
			return c
		}
		needed := q.neededTime(c)
		wanted := max(needed, min(max(q.suspected, q.trialLatency, q.slowResponse()), c.fullTime()))
		if c.timeLeft(now) > wanted {
			return c
		}
		mayFit := c.timeLeft(now) > needed
		if mayFit && len(l.calls) == 1 && l.inFlight == 0 {
			return c // No other response would test the suspected latency.
		}
		if mayFit || c.request.mayOutwaitLatency() {
			q.setAside(c, wanted)
		} else {
			q.wake(c, Expired)
		}
	}
	return nil
}

// slowResponse returns the latency that few responses exceed. In a lasting overload, each call that
// is sent has only the time that the queue asks for. With the mean, a tenth of the server's work is wasted.
func (h *health) slowResponse() time.Duration { return min(h.latestTail, maxTailFactor*h.expected) }

// neededTime returns how much time a call must have left to be sent. Until responses disprove a raised
// latency, a call with less time would only time out, and that would lower the concurrency limit.
func (q *Core) neededTime(c *Call) time.Duration {
	raised := c.request.RaisedLatency
	if q.hasHalved(raised) {
		return q.expected
	}
	return max(q.expected, raised)
}

// hasHalved reports whether responses now take less than half of the given latency. The expected
// latency alone does not show that, because it starts from 0 after an outage.
func (h *health) hasHalved(latency time.Duration) bool {
	return max(h.expected, h.fastest) < latency/2
}

// setAside takes a call out of its lane while the given latency is too high for it. If the overload
// ends before its deadline, it can still be served, as it would have been in the server's own queue.
func (q *Core) setAside(c *Call, latency time.Duration) {
	c.lane.remove(c)
	q.paused = append(q.paused, c)
	c.pausedIndex = len(q.paused)
	c.aside = true
	q.asideLatency = latency
}

// restoreSetAside returns those calls to their lanes once the latency has halved, or a trial of the
// concurrency limit has ended. trialLatency is that of the latest Success.
func (q *Core) restoreSetAside(trialLatency time.Duration) {
	if q.hasHalved(trialLatency) { // The server has recovered, although the trial has no result yet.
		trialLatency = 0
	}
	trialEnded := trialLatency < q.trialLatency
	q.trialLatency = trialLatency
	if !trialEnded && !q.hasHalved(q.asideLatency) {
		return
	}
	q.asideLatency = 0
	for _, c := range slices.Clone(q.paused) {
		if c.aside {
			q.Resume(c)
		}
	}
}
