package waitqueue

import (
	"testing"
	"time"
)

// The backlog of an hang of 24 s has begun to drain. Each case adds what happens next, and the
// result is whether the queue evicts that backlog within a second.
func TestWhatResumesAnOutage(t *testing.T) {
	timeout := Failure{Reason: Unavailable, TimedOut: true}
	conclusiveTimeouts := func(r *rig, _ *Call) {
		for range maxOutageCalls {
			r.Failed(r.now, new(Call), Failure{Reason: Unavailable, TimedOut: true, Everywhere: true})
		}
	}
	gated := Request{Reason: Unavailable, Gated: true}
	rules[bool]{
		{"nothing", unchanged, false},
		{"a timeout", func(r *rig, _ *Call) { r.Failed(r.now, new(Call), timeout) }, false},
		{"a rejection by the fleet's pacing", func(r *rig, _ *Call) { r.add(Request{Reason: Unavailable, Paced: true}) }, false},
		{"a timeout of a call that the shared breaker had rejected", func(r *rig, _ *Call) {
			c := new(Call)
			r.Failed(r.now, c, timeout)
			r.join(c, gated)
		}, false},
		{"a fast failure", func(r *rig, _ *Call) { r.fail(new(Call)) }, true},
		{"timeouts that confirm an outage", conclusiveTimeouts, true},
		{"a rejection by the shared breaker", func(r *rig, _ *Call) { r.add(gated) }, true},
	}.check(t, func(r *rig, c *Call) {
		r.add(Request{Reason: Unavailable, Gated: true, HangLead: 10 * sec})
		r.advance(24 * sec)
		r.join(c, Request{})
		r.Recovered(r.now, 0)
		r.now += MinProbeInterval
	}, func(r *rig, c *Call) bool {
		r.nextProbe = r.now + time.Hour
		r.advance(sec)
		return c.outcome == Evicted
	})
}

// The lane has been standing for 20 s, and the queue has declared a lasting overload 5 s ago. The result is
// what is left of that evidence.
func TestARecoveryExplainsTheBacklog(t *testing.T) {
	ownOutage := func(length time.Duration) func(*rig, *Call) {
		return func(r *rig, _ *Call) {
			r.markDown(r.now-length, time.Hour)
			r.endOutage(r.now)
		}
	}
	type evidence struct {
		standing            time.Duration
		overloaded, growing bool
	}
	all := evidence{20 * sec, true, true}
	rules[evidence]{
		{"no recovery", unchanged, all},
		{"an outage explains all of it", ownOutage(30 * sec), evidence{}},
		{"the overload is older than the outage", ownOutage(2 * sec), evidence{18 * sec, true, false}},
		{"a shorter gap between responses", ownOutage(2*sec - ms), all},
		{"a primary is back beside a small standby", func(r *rig, _ *Call) { r.Recovered(r.now, 12*sec) }, evidence{standing: 8 * sec}},
		{"an outage counts once", func(r *rig, c *Call) { ownOutage(3*sec)(r, c); r.Recovered(r.now, 3*sec) }, evidence{17 * sec, true, false}},
		{"the last backlog has not drained", func(r *rig, c *Call) { r.main.rate = 1; ownOutage(3*sec)(r, c) }, evidence{20 * sec, true, false}},
		{"a new endpoint may not end the overload", func(r *rig, _ *Call) { r.Recovered(r.now, 0) }, all},
	}.check(t, func(r *rig, c *Call) {
		r.join(c, Request{Reason: Limited})
		r.now += 20 * sec
		r.main.overloaded = true
		r.main.overloadedSince = r.now - 5*sec
		r.main.growing = 9
	}, func(r *rig, _ *Call) evidence {
		return evidence{r.now - r.main.standingSince, r.main.overloaded, r.main.growing > 0}
	})
}
