package waitqueue

import (
	"math"
	"testing"
	"time"
)

func TestOlderCallGoesFirst(t *testing.T) {
	rules[bool]{
		{"by default", unchanged, true},
		{"also after another attempt", func(r *rig, c *Call) { r.close(); r.now += 2 * sec; r.join(c, Request{}) }, true},
		{"unless it fails while others succeed", func(r *rig, c *Call) { c.suspect = true }, false},
		{"its class matters more than that", func(r *rig, c *Call) { c.suspect, c.request.Class = true, -1 }, true},
		{"KeepTrying ranks by the age of the call", func(r *rig, c *Call) { c.since, c.request.TryingSince = start+2*sec, start }, true},
	}.check(t, func(r *rig, c *Call) { r.join(c, Request{}) }, func(r *rig, c *Call) bool { return before(c, &Call{since: start + sec}) })
}

func TestCallsThatCountAsMissed(t *testing.T) {
	rules[int]{
		{"expired", func(r *rig, c *Call) { r.Expire(r.now, c) }, 1},
		{"released at the last moment", func(r *rig, c *Call) { c.request.LastChance = true; r.Expire(r.now, c) }, 1},
		{"a suspect request", func(r *rig, c *Call) { c.suspect = true; r.Expire(r.now, c) }, 0},
		{"set aside and then expired", func(r *rig, c *Call) { c.request.Deadline = start + sec; r.succeed(nil, 4*sec); r.Expire(r.now, c) }, 1},
		{"restored and then expired", func(r *rig, c *Call) { r.setAside(c, sec); r.Resume(c); r.Expire(r.now, c) }, 1},
		{"released just before its timers fire", func(r *rig, c *Call) { r.setAside(c, sec); r.Flush(); r.Resume(c); r.Expire(r.now, c) }, 0},
		{"cancelled early", func(r *rig, c *Call) { r.Cancel(r.now, c) }, 0},
		{"cancelled after a quarter of MaxOutage", func(r *rig, c *Call) { r.now += 2500 * ms; r.Cancel(r.now, c) }, 1},
		{"cancelled when short of time", func(r *rig, c *Call) { c.request.Until = start + sec; r.Cancel(r.now, c) }, 1},
	}.check(t, func(r *rig, c *Call) { r.join(c, Request{Late: true}) }, func(r *rig, c *Call) int { return r.main.missed })
}

// TestWhenAnOverloadIsLasting covers rule 5. The server serves ten calls a second.
func TestWhenAnOverloadIsLasting(t *testing.T) {
	const never = 40 * sec
	for _, tc := range []struct {
		name           string
		arrive, expire int // These are calls a second.
		lastChance     bool
		deadline       time.Duration
		each           func(*rig)
		want           time.Duration
	}{
		{name: "growth for over MaxOutage", arrive: 20, want: 11 * sec},
		{name: "growth by a tenth", arrive: 11, want: never},
		{name: "deadlines allow a longer wait", arrive: 20, deadline: 20 * sec, want: 21 * sec},
		{name: "calls may wait until their deadlines", arrive: 20, lastChance: true, want: never},
		{name: "under a tenth of them expire", arrive: 20, expire: 1, lastChance: true, want: never},
		{name: "over a tenth expire", arrive: 20, expire: 3, lastChance: true, want: 11 * sec},
		{name: "expiry alone keeps the queue from growing", arrive: 15, expire: 5, want: 11 * sec},
		{name: "the server sheds load", arrive: 20, lastChance: true, each: func(r *rig) { r.saturate(); r.streak = 0 }, want: 11 * sec},
		{name: "the backlog of an outage", arrive: 20, each: func(r *rig) { r.main.rate, r.downtime = 1, 2*sec }, want: never},
		{name: "a backlog in which calls expire", arrive: 20, expire: 1, each: func(r *rig) { r.main.rate, r.downtime = 1, 2*sec }, want: 11 * sec},
		{name: "a gap is no outage", arrive: 20, each: func(r *rig) { r.main.rate, r.downtime = 1, sec }, want: 11 * sec},
		{name: "an earlier outage explains nothing", arrive: 20, each: func(r *rig) { r.downtime = 2 * sec }, want: 11 * sec},
		{name: "stalls restart the measurement", arrive: 20, expire: 1, each: func(r *rig) { r.markDown(r.now-sec, time.Hour) }, want: never},
		{name: "calls keep expiring between stalls", arrive: 20, expire: 3, each: func(r *rig) { r.markDown(r.now-sec, time.Hour) }, want: 21 * sec},
	} {
		r := newRig()
		r.main.inFlight = math.MaxInt32 / 2 // Only the test releases calls.
		arrive := func(n int) {
			r.fill(n, Request{Reason: Limited, Paced: true, Resent: true, LastChance: tc.lastChance, ProbeAt: r.now + time.Hour, Deadline: r.now + tc.deadline})
		}
		arrive(1)
		for r.Len() > 0 && r.now < start+never {
			r.now += sec
			arrive(tc.arrive)
			for range tc.expire {
				c := r.main.calls[0]
				c.request.LastChance = false
				r.Expire(r.now, c)
			}
			for range 10 {
				c := r.main.calls[0]
				r.wake(c, Released)
				r.down = false
				r.succeed(c, usual)
			}
			if tc.each != nil {
				tc.each(r)
			}
			r.Tick(r.now)
		}
		if got := r.now - start; got != tc.want {
			t.Errorf("%s: calls were evicted after %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestStandingQueue(t *testing.T) {
	rules[bool]{
		{"calls expire while others are served", unchanged, true},
		{"the lane is empty", func(r *rig, c *Call) { r.close() }, false},
		{"no call has expired lately", func(r *rig, c *Call) { r.main.lastMissed -= sec }, false},
		{"no call is served", func(r *rig, c *Call) { r.main.lastServed -= 2 * sec }, false},
	}.check(t, func(r *rig, c *Call) {
		r.join(c, Request{})
		r.now += 21 * sec
		r.main.missRate, r.main.lastMissed, r.main.lastServed = 0.1, r.now, r.now
	}, func(r *rig, c *Call) bool { return r.main.standing(r.now, 20*sec) })
}

func TestCallsThatALastingOverloadEnds(t *testing.T) {
	for _, tc := range []struct {
		name              string
		request           Request
		age               time.Duration
		evicted, declined bool
	}{
		{"it waits for a slot", Request{Reason: Limited}, 0, true, true},
		{"it was sent", Request{Resent: true}, 0, true, true},
		{"the server is slow", Request{Late: true}, 0, true, true},
		{"only other requests have failed", Request{}, 0, false, false},
		{"it is exempt", Request{Reason: Limited, Exempt: true}, 0, false, false},
		{"it is in the other lane", Request{Reason: Throttled}, 0, false, false},
		{"calls test the overload after 30 s", Request{Reason: Limited}, 31 * sec, true, false},
	} {
		r, c := newRig(), new(Call)
		r.join(c, tc.request)
		r.main.overloaded, r.main.overloadedSince = true, r.now-tc.age
		r.evict(r.now, &r.main, false)
		evicted, declined := c.outcome == Evicted, r.join(new(Call), tc.request) == Declined
		if evicted != tc.evicted || declined != tc.declined {
			t.Errorf("%s: evicted %v and declined %v, want %v and %v", tc.name, evicted, declined, tc.evicted, tc.declined)
		}
	}
}
