package waitqueue

import (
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

// The older call may wait for 30 s.
func TestWhenACallOvertakesAnOlderOne(t *testing.T) {
	for _, tc := range []struct {
		name                  string
		joinsAt, wait, waited time.Duration
		want                  bool
	}{
		{"not while it has time", sec, 4 * sec, sec, false},
		{"after half of its wait", sec, 4 * sec, 2 * sec, true},
		{"at once if its wait is very short", sec, sec / 2, 0, true},
		{"also late in the wait of the older one", 25 * sec, 2 * sec, sec, true},
		{"but not at its end", 27500 * ms, 2 * sec, sec, false},
		{"never with the same timeout", sec, 30 * sec, 20 * sec, false},
	} {
		r, older, newer := newRig(), new(Call), new(Call)
		r.join(older, Request{Until: r.now + 30*sec})
		r.now += tc.joinsAt
		r.join(newer, Request{Until: r.now + tc.wait})
		r.main.advancePressed(r.now + tc.waited)
		if got := r.main.calls[0] == newer; got != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}
