package limiter

import (
	"cmp"
	"math"
	"time"
)

// This file estimates the endpoint's latency without load from single responses.

const (
	baselineSamples   = 256 // responses over which the usual baseline is averaged
	fastServerDivisor = 8   // a server is fast if its usual baseline is below this part of the timeout
	slowdownTimeouts  = 4   // timeouts for which a slowdown is recent; a server works off a stall for that long
	slowdownFactor    = 2   // multiple of the usual baseline from which the endpoint has slowed down
	minAcceptedLimit  = 3   // the lowest limit at a latency that load does not cause; even rare calls overlap
)

// followBaseline updates the baseline after a success. If that shows a step in latency, it also raises a
// limit that the missing responses had cut, which would otherwise take many round trips to grow.
func (l *Limiter) followBaseline(now time.Duration, n, busy int, latency time.Duration) {
	previous := l.baseline
	l.updateBaseline(now, n, busy, latency)
	stepped := previous > 0 && l.baseline > targetLatency(previous, l.timeout)
	if stepped && !l.hasOverflowed(now) {
		l.setLimit(max(l.limit, l.limitForUsualDemand()), AcceptedLatency)
	}
}

// limitForUsualDemand returns a limit that fits this process's usual traffic at any latency within the
// timeout. Without a limit, retries and waiting calls could overload an endpoint that is nearly full.
func (l *Limiter) limitForUsualDemand() float64 {
	return max(l.rate.usual*l.timeout.Seconds()+1, minAcceptedLimit)
}

// updateBaseline estimates the endpoint's latency without load. n requests were in flight when this
// one was sent, and busy are now. Any faster response lowers the baseline. Only a request that had
// few or no others ahead of it can raise it.
func (l *Limiter) updateBaseline(now time.Duration, n, busy int, latency time.Duration) {
	// The first response replaces the guessed timeout at once. Smoothing would take minutes at a low
	// request rate, and until then the target latency would be too high to detect an overload.
	guessed := l.timeout == coldStartTimeout || l.timeout == minColdStartTimeout
	if l.baseline == 0 && guessed {
		l.timeout = min(l.timeout, l.estimator.assumedTimeout(now, latency))
	}
	alone := busy == 1 && n == 1
	previous := l.soloLatency
	if alone {
		l.soloLatency = latency
	}
	early := 4*n <= busy // it was near the front of a burst
	if l.mayBeStep(now, latency) {
		// After a step in latency, requests pile up behind one that was sent at the usual concurrency.
		// One request is added, because small counts often double by chance.
		early = 2*(n+1) <= max(busy, l.arrivedWithin(latency))
	}
	ahead := int(l.baselineInFlight)
	if !early {
		l.baselineInFlight = 0
	}
	switch {
	case latency < l.baseline, l.baseline == 0:
		l.baseline = latency
	case early && ahead == 0:
		l.baseline = latency
		l.baselineInFlight = int32(n)
	case early: // discount the delay that each request ahead adds in a queue
		l.baseline = max(l.baseline, latency*time.Duration(min(ahead, n))/time.Duration(n))
	case alone && previous > 0 && latency > previous/10*9: // two requests that ran alone were this slow
		l.baseline = min(latency, previous)
	}
	l.usualBaseline = cmp.Or(l.usualBaseline, l.baseline)
	if l.slowedDown() {
		l.slowedAt = now
	}
	l.usualBaseline += (l.baseline - l.usualBaseline) / baselineSamples
}

// mayBeStep reports whether a response may show a step in latency rather than a queue.
func (l *Limiter) mayBeStep(now, latency time.Duration) bool {
	if latency <= l.target() {
		return false
	}
	if now-l.lastOnTarget < latency/2 { // A queue grows gradually, so timely responses have just arrived.
		return false
	}
	if !math.IsInf(l.limit, 1) { // An earlier queue may have set the limit, and may still be there.
		return false
	}
	// At a slow server, the first late responses arrive only when the queue is long.
	return l.usualBaseline < l.timeout/fastServerDivisor
}

// arrivedWithin estimates how many calls have begun within the given time. After an outage they have piled
// up in the wait queue, and not at the endpoint. It is 0 for spillover traffic, which must not take the
// queue of the endpoint's own callers for the baseline.
func (l *Limiter) arrivedWithin(d time.Duration) int {
	if l.spillover != nil {
		return 0
	}
	return int(l.rate.recent * d.Seconds())
}

// slowedDown reports whether the baseline is far above its moving average.
func (l *Limiter) slowedDown() bool { return l.baseline > slowdownFactor*l.usualBaseline }
