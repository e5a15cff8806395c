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
		r.Recovered(r.now)
		r.now += MinProbeInterval
	}, func(r *rig, c *Call) bool {
		r.nextProbe = r.now + time.Hour
		r.advance(sec)
		return c.outcome == Evicted
	})
}
