package waitqueue

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestWindowAfterASuccess(t *testing.T) {
	// With a baseline of one second, the usual concurrency is the rate plus one.
	for _, tc := range []struct {
		name   string
		window window
		load   float64
		slower bool
		want   float64
	}{
		{"it starts at two", window{0, 0, 9}, 1, false, 2},
		{"it grows by one", window{4, 4, 9}, 2, false, 5},
		{"up to the usual concurrency", window{9.5, 9, 9}, 1, false, 10},
		{"then slowly", window{20, 20, 9}, 1.3, false, 20.25},
		{"only while the latency holds", window{10, 10, 9}, 1.4, false, 10},
		{"also at a server that is slower now", window{18, 18, 9}, 1, true, 18.25},
		{"but there within twice the usual", window{19, 19, 9}, 1, true, 19},
		{"it shrinks under load", window{4, 4, 9}, 3, false, 3.5},
		{"a busy process keeps one call", window{1, 1, 9}, 3, false, 1},
		{"a quiet one pauses", window{0.5, 0, 1}, 3, false, 0.25},
		{"an unused size is dropped", window{9, 1, 9}, 1, false, 4},
	} {
		if tc.window.adjust(tc.load, sec, tc.slower); tc.window.size != tc.want {
			t.Errorf("%s: size %v, want %v", tc.name, tc.window.size, tc.want)
		}
	}
}

func TestWindowAfterAFailure(t *testing.T) {
	rules[window]{
		{"a full server halves it", func(r *rig, c *Call) { r.setLoad(1.5); r.fail(c) }, window{size: 4}},
		{"a steady latency keeps it", func(r *rig, c *Call) { r.setLoad(1.2); r.fail(c) }, window{size: 8}},
		{"so does a call outside the window", func(r *rig, c *Call) { r.setLoad(1.5); r.Done(r.now, c); r.fail(c) }, window{size: 8}},
		{"a rejection frees the place", func(r *rig, c *Call) { r.join(c, Request{}) }, window{size: 8}},
		{"a cancellation frees it", func(r *rig, c *Call) { r.Cancel(c) }, window{size: 8}},
	}.check(t, func(r *rig, c *Call) { r.probeWith(c); r.main.size = 8 }, func(r *rig, c *Call) window { return r.main.window })
}

func TestWindowAfterAnOutage(t *testing.T) {
	rules[window]{
		{"it restarts with the backlog's rate", func(r *rig, c *Call) { r.now += 2 * sec }, window{rate: 5}},
		{"the oldest call sets the period", func(r *rig, c *Call) { r.now += 2 * sec; r.join(c, Request{Class: -1}) }, window{rate: 5.5}},
		{"a higher rate of the same backlog stays", func(r *rig, c *Call) { r.now += 2 * sec; r.main.rate = 7 }, window{rate: 7}},
		{"a short gap is no outage", func(r *rig, c *Call) { r.now += 100 * ms }, window{size: 8}},
		{"the rate ends with the backlog", func(r *rig, c *Call) { r.main.rate = 7; r.close() }, window{size: 8}},
	}.check(t, func(r *rig, c *Call) { r.fill(10, Request{Reason: inspect.WaitUnavailable}); r.main.size = 8 }, func(r *rig, c *Call) window {
		r.Recovered(r.now)
		return r.main.window
	})
}
