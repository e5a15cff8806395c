package limiter

import (
	"testing"
	"time"
)

// The endpoint stops responding. It gets a request every 10 ms, and the timeout is 1 s, so the limit is
// normally cut when five requests have exceeded the target of 600 ms.
func TestReroutingDelaysTheFirstCutOfTheLimit(t *testing.T) {
	type phase struct {
		length time.Duration
		call   func(l *Limiter, now time.Duration)
	}
	direct := func(l *Limiter, now time.Duration) { l.Acquire(now, Request{Timeout: sec}) }
	rerouted := func(l *Limiter, now time.Duration) { l.Acquire(now, Request{Timeout: sec, Rerouting: true}) }
	bypass := func(l *Limiter, _ time.Duration) { l.RecordBypass() }
	none := func(*Limiter, time.Duration) {}
	respond := func(l *Limiter, now time.Duration) { l.RecordDownstreamFailure(now) }

	for name, tc := range map[string]struct {
		phases []phase
		want   time.Duration // until the next cut, after the phases
	}{
		"steady requests":                 {nil, 650 * ms},
		"a pause without rerouting":       {[]phase{{100 * ms, direct}, {sec, none}}, 0},
		"calls leave and return":          {[]phase{{100 * ms, direct}, {sec, bypass}}, 410 * ms},
		"rerouted calls come and go":      {[]phase{{100 * ms, rerouted}, {sec, none}}, 410 * ms},
		"they come to an idle endpoint":   {[]phase{{5 * sec, none}, {100 * ms, rerouted}, {sec, none}}, 410 * ms},
		"rerouted calls keep coming":      {[]phase{{600 * ms, rerouted}}, 50 * ms},
		"probes do not end the rerouting": {[]phase{{100 * ms, direct}, {sec, bypass}, {10 * ms, rerouted}, {10 * ms, bypass}}, 480 * ms}, // The first cut was at the probe.
		"a response ends the allowance":   {[]phase{{5 * sec, bypass}, {10 * ms, direct}, {10 * ms, respond}}, 640 * ms},
		"an idle period ends it too":      {[]phase{{5 * sec, bypass}, {10 * ms, direct}, {time.Minute, none}}, 640 * ms},
		"later cuts are not put off":      {[]phase{{700 * ms, direct}, {sec, bypass}}, 0},
	} {
		l, now := limited(unlimited), t0
		for _, p := range tc.phases {
			for end := now + p.length; now < end; now += 10 * ms {
				p.call(l, now)
			}
		}
		start, lastCut := now, l.lastCut
		for direct(l, now); l.lastCut == lastCut && now < start+10*sec; direct(l, now) {
			now += 10 * ms
		}
		if got := now - start; got != tc.want {
			t.Errorf("%s: the limit was cut after %v, want %v", name, got, tc.want)
		}
	}
}
