package waitqueue

import "testing"

func TestOlderCallGoesFirst(t *testing.T) {
	rules[bool]{
		{"by default", unchanged, true},
		{"also after another attempt", func(r *rig, c *Call) { r.close(); r.now += 2 * sec; r.join(c, Request{}) }, true},
		{"unless it fails while others succeed", func(r *rig, c *Call) { c.suspect = true }, false},
		{"its class matters more than that", func(r *rig, c *Call) { c.suspect, c.request.Class = true, -1 }, true},
		{"KeepTrying ranks by the age of the call", func(r *rig, c *Call) { c.since, c.request.TryingSince = start+2*sec, start }, true},
	}.check(t, func(r *rig, c *Call) { r.join(c, Request{}) }, func(r *rig, c *Call) bool { return before(c, &Call{since: start + sec}) })
}
