package waitqueue

import "time"

// This file releases the calls that a full server has rejected. There can be many seconds' worth of them,
// and even one from each replica at a time would keep the server full. So they get only its idle time.

const (
	// excessAge is the wait after which a rejected call belongs to the excess of a lasting overload. Until
	// then it may have met a burst, or a chance run of random failures.
	excessAge = 2 * time.Second

	// oldExcessAge is the wait after which such a call is released more warily. The younger ones go first,
	// so ten seconds after an overload only this pace is left, which does not slow new calls down.
	oldExcessAge = 10 * time.Second

	// These are the successes in a row that each pace needs. Released calls may have caused a rejection.
	excessStreak, oldExcessStreak = 3, 8

	// successesPerExcess is after how many successes one such call is released whatever their latency. A
	// server that stays slower and flaky shows no idle time, although it may have plenty.
	successesPerExcess = 10
)

// shed reports whether a full server has rejected the call's last attempt.
func (c *Call) shed() bool { return c.shedSince != 0 }

// isExcess reports whether the call must wait until the server has idle time.
func (c *Call) isExcess(now time.Duration) bool { return c.shed() && now-c.shedSince >= excessAge }

// releaseExcess releases such calls after a success with the given latency.
func (q *Core) releaseExcess(now time.Duration, l *lane, latency time.Duration) {
	least := 0
	if q.successes%successesPerExcess == 0 {
		least = 1
	}
	for released := 0; l.free() > 0; released++ {
		c := q.next(now, l)
		if c == nil || !c.isExcess(now) {
			return
		}
		if released >= max(q.excessPerSuccess(now-c.shedSince, latency-latencyNoise), least) {
			return
		}
		l.lastRelease = now
		q.send(now, c, Released)
	}
}

// excessPerSuccess returns how many calls of the given age a success releases. It releases none if its
// latency shows a queue at the server. At an idle server half of the successes are within the median, so the
// wary pace at most doubles the load.
func (h *health) excessPerSuccess(age, latency time.Duration) int {
	if h.streak < excessStreak || float64(latency) > slowFactor*float64(h.median) {
		return 0
	}
	if age < oldExcessAge {
		return releasesPerSuccess
	}
	if h.streak < oldExcessStreak || latency > h.median {
		return 0
	}
	return 1
}
