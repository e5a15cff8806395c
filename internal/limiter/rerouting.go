package limiter

import "time"

// A group reroutes calls from an overdue endpoint to another one, and back if that is slow too. Each
// endpoint then gets no requests for a while. That time must not count towards finding it unresponsive:
// its limit would be cut from an in-flight count far below the demand, and would reject calls that a
// slow endpoint serves in time.

// RecordBypass records that a call has gone elsewhere, because the endpoint is overdue.
func (l *Limiter) RecordBypass() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rerouting = true
}

// followRerouting adds the time since the last request to the idle time, if rerouting has begun or ended
// meanwhile. At a pod that also has calls of its own, that includes short gaps between the two kinds.
// The caller must hold l.mu.
func (l *Limiter) followRerouting(now time.Duration, req *Request) {
	if l.rerouting == req.Rerouting {
		return
	}
	l.rerouting = req.Rerouting
	if l.unresponsive {
		return // The evidence is complete.
	}
	l.idleByRerouting += max(now-max(l.lastRequest, l.lastOnTarget), 0)
}

// timeWithoutResponse returns for how long no response has met the target, apart from the idle time.
func (l *Limiter) timeWithoutResponse(now time.Duration) time.Duration {
	return now - l.lastOnTarget - l.idleByRerouting
}
