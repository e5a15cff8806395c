package waitqueue

import (
	"testing"
	"time"
)

// The other call joins a second later, and has a timeout of 10 s.
func TestOrderOfRelease(t *testing.T) {
	timeout := func(r *rig, d time.Duration) Request {
		return Request{ByDeadline: true, Deadline: r.now + d, Until: r.now + d/2}
	}
	replaced := func(request func(*rig) Request) func(*rig, *Call) {
		return func(r *rig, c *Call) {
			r.close()
			*c = Call{}
			r.join(c, request(r))
		}
	}
	rules[bool]{
		{"the older call goes first", unchanged, true},
		{"also after another attempt", func(r *rig, c *Call) { r.close(); r.now += 2 * sec; r.join(c, timeout(r, 10*sec)) }, true},
		{"unless it fails while others succeed", func(r *rig, c *Call) { c.suspect = true }, false},
		{"its class matters more than that", func(r *rig, c *Call) { c.suspect, c.request.Class = true, -1 }, true},
		{"a later deadline goes second", replaced(func(r *rig) Request { return timeout(r, 12*sec) }), false},
		{"the end of a shorter wait counts instead", replaced(func(r *rig) Request { return Request{Deadline: r.now + time.Hour, Until: r.now + 5*sec} }), true},
		{"KeepTrying counts from the start of the call", replaced(func(r *rig) Request {
			request := timeout(r, 12*sec)
			request.TryingSince = r.now - 2*sec
			return request
		}), true},
	}.check(t, func(r *rig, c *Call) { r.join(c, timeout(r, 10*sec)) }, func(r *rig, c *Call) bool {
		return before(c, &Call{rank: start + 11*sec})
	})
}

func TestACallWithoutADeadlineIsNotPassedForEver(t *testing.T) {
	if got := (&Request{Until: start + time.Hour}).rank(start); got != start+maxRankedWait {
		t.Errorf("the call ranks at %v, want %v", got-start, maxRankedWait)
	}
}
