package backoff

import (
	"cmp"
	"math"
	"math/bits"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestClusterFactor checks that the base grows with the number of members that see failures, up to
// the maximum delay.
func TestClusterFactor(t *testing.T) {
	const ms, forever = time.Millisecond, time.Duration(math.MaxInt64)
	for _, tc := range []struct {
		backoff Backoff
		failing int
		n       int
		typical time.Duration
		want    time.Duration
	}{
		{usual, 0, 1, 0, 10 * ms},
		{usual, 1, 1, 0, 10 * ms},
		{usual, -5, 1, 0, 10 * ms},
		{usual, 2, 1, 0, 20 * ms},
		{usual, 16, 1, 0, 50 * ms},
		{usual, 16, 2, 0, 100 * ms},
		{usual, 1024, 1, 0, 110 * ms},
		{usual, 1024, 1, 100 * ms, 1100 * ms},
		{usual, 1024, 2, 100 * ms, 2 * time.Second},
		{usual, 1024, 1, time.Minute, 2 * time.Second},
		{usual, 1 << (bits.UintSize - 2), 1, 0, (bits.UintSize - 1) * 10 * ms},
		{Backoff{Base: -1}, 1024, 1, time.Second, 0},
		{Backoff{Base: 30 * ms, Max: 10 * ms}, 4, 1, 0, 10 * ms},
		{Backoff{Base: forever, Max: forever}, 4, 1, 0, forever},
		{Backoff{Base: 1, Max: forever}, 4, 1, 0, 3},
	} {
		tc.backoff.Failing = tc.failing
		if got := tc.backoff.Longest(tc.n, tc.typical); got != tc.want {
			t.Errorf("%+v, retry %d, typically %v: %v at most, want %v", tc.backoff, tc.n, tc.typical, got, tc.want)
		}
	}
}

// TestDelay checks that the longest of three delays applies: the backoff, the one that the server
// has requested, and the cluster's shared pause. It must fit before the deadline, or there is no
// retry.
func TestDelay(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	const last = 1 - 1.0/(1<<53)
	for name, c := range map[string]struct {
		p     Delay
		u, v  float64
		want  time.Duration
		noFit bool
	}{
		"backoff":                          {Delay{Retry: 1}, .5, 0, 5 * ms, false},
		"told":                             {Delay{Retry: 1, RetryAfter: s}, .5, 0, s + s/8, false},
		"told for less than the backoff":   {Delay{Retry: 8, RetryAfter: s}, last, 0, 1280 * ms, false},
		"shared":                           {Delay{Retry: 1, SharedPause: 4 * s}, 0, 0, 4 * s, false},
		"shared, and backoff":              {Delay{Retry: 1, SharedPause: 4 * s}, .5, 0, 4*s + 5*ms, false},
		"shared, last":                     {Delay{Retry: 1, SharedPause: 4 * s}, .5, last, 6 * s, false},
		"shared, in the middle":            {Delay{Retry: 1, SharedPause: 4 * s}, .5, .25, 5 * s, false},
		"shared, about to end":             {Delay{Retry: 1, SharedPause: 100 * ms}, .5, last, 150 * ms, false},
		"told for longer than is shared":   {Delay{Backoff: Backoff{MaxRetryAfter: 9 * s}, Retry: 1, SharedPause: 4 * s, RetryAfter: 9 * s}, .5, last, 9*s + 9*s/8, false},
		"told for too long":                {Delay{Retry: 1, RetryAfter: DefaultMaxRetryAfter + 1}, .5, 0, DefaultMaxRetryAfter, true},
		"told for as long as may be":       {Delay{Retry: 1, RetryAfter: DefaultMaxRetryAfter}, .5, 0, DefaultMaxRetryAfter / 8 * 9, false},
		"told for less than the longest":   {Delay{Backoff: Backoff{Max: 60 * s}, Retry: 1, RetryAfter: 60 * s}, .5, 0, 60*s + 60*s/8, false},
		"told for less than is allowed":    {Delay{Backoff: Backoff{MaxRetryAfter: 60 * s}, Retry: 1, RetryAfter: 60 * s}, .5, 0, 60*s + 60*s/8, false},
		"told for more than is allowed":    {Delay{Backoff: Backoff{MaxRetryAfter: s}, Retry: 1, RetryAfter: 2 * s}, .5, 0, 2 * s, true},
		"told in vain":                     {Delay{Backoff: Backoff{MaxRetryAfter: -1}, Retry: 1, RetryAfter: 60 * s}, .5, 0, 5 * ms, false},
		"shared for longer than is told":   {Delay{Retry: 1, SharedPause: 30 * s}, 0, 0, 30 * s, false},
		"room":                             {Delay{Retry: 1, Remaining: 6 * ms}, .5, 0, 5 * ms, false},
		"no room":                          {Delay{Retry: 1, Remaining: 5 * ms}, .5, 0, 5 * ms, true},
		"no room for what was told":        {Delay{Retry: 1, RetryAfter: s, Remaining: s}, .5, 0, s, true},
		"none at all":                      {Delay{Retry: 1, Remaining: -s}, 0, 0, 0, true},
		"no wait, no room":                 {Delay{Backoff: Backoff{Base: -1}, Retry: 1, Remaining: 0}, .5, 0, 0, true},
		"spread":                           {Delay{Backoff: Backoff{Failing: 16}, Retry: 1}, .5, 0, 25 * ms, false},
		"spread within the room":           {Delay{Backoff: Backoff{Failing: 16}, Retry: 1, Remaining: 30*ms + 1}, .5, 0, 15 * ms, false},
		"too little room even for one":     {Delay{Backoff: Backoff{Failing: 16}, Retry: 1, Remaining: 5 * ms}, .5, 0, 5 * ms, true},
		"shared, within the room":          {Delay{Retry: 1, SharedPause: 4 * s, Remaining: 5*s + 1}, .5, last, 5 * s, false},
		"shared, no room for it":           {Delay{Retry: 1, SharedPause: 4 * s, Remaining: 4 * s}, .5, 0, 4 * s, true},
		"shared, room for nothing but it":  {Delay{Retry: 1, SharedPause: 4 * s, Remaining: 4*s + 2}, .5, last, 4*s + 1, false},
		"no waits, but for what is shared": {Delay{Backoff: Backoff{Base: -1}, Retry: 1, SharedPause: s}, .5, 0, s, false},
	} {
		if c.p.Remaining == 0 && !c.noFit {
			c.p.Remaining = NoDeadline
		}
		c.p.Backoff.Base, c.p.Backoff.Max = cmp.Or(c.p.Backoff.Base, usual.Base), cmp.Or(c.p.Backoff.Max, usual.Max)
		if got, ok := c.p.Draw(c.u, c.v); ok == c.noFit || (got-c.want).Abs() > 10 {
			t.Errorf("%s: %v, %v; want %v", name, got, ok, c.want)
		}
	}
}

// TestDelayProperties checks that an accepted delay fits before the deadline, is never shorter than
// the requested delay or the shared pause, and is never longer than its inputs justify. Spreading
// the retries never ends a call that would otherwise have continued.
func TestDelayProperties(t *testing.T) {
	span := rapid.Map(rapid.IntRange(0, 60_000), func(ms int) time.Duration { return time.Duration(ms) * time.Millisecond })
	property.Check(t, func(t *rapid.T) {
		p := Delay{
			Backoff: Backoff{Base: span.Draw(t, "base") / 60, Max: 2 * time.Second, MaxRetryAfter: 10 * time.Second, Failing: rapid.IntRange(0, 5000).Draw(t, "failing")},
			Retry:   rapid.IntRange(1, 10).Draw(t, "retry"), Latency: span.Draw(t, "typical") / 60,
			Remaining: rapid.OneOf(rapid.Just(NoDeadline), span).Draw(t, "room") - time.Millisecond,
		}
		if rapid.Bool().Draw(t, "told") {
			p.RetryAfter = span.Draw(t, "floor") / 2
		}
		if rapid.Bool().Draw(t, "pushed back") {
			p.SharedPause = span.Draw(t, "shared") / 2
		}
		u, v := rapid.Float64Range(0, math.Nextafter(1, 0)).Draw(t, "u"), rapid.Float64Range(0, math.Nextafter(1, 0)).Draw(t, "v")
		wait, ok := p.Draw(u, v)
		switch {
		case ok != (wait < p.Remaining && p.RetryAfter <= 10*time.Second):
			t.Fatalf("%v in %v: %v", wait, p.Remaining, ok)
		case wait < p.RetryAfter || wait < p.SharedPause:
			t.Fatalf("%v, told %v, shared %v", wait, p.RetryAfter, p.SharedPause)
		case wait > max(p.RetryAfter+p.RetryAfter/4, p.SharedPause+max(2*time.Second, p.SharedPause/2)):
			t.Fatalf("%v is longer than anything asks for", wait)
		}
		standalone := p
		standalone.Backoff.Failing = 0
		if _, fits := standalone.Draw(u, v); fits && !ok {
			t.Fatal("being spread has ended the call")
		}
		if standalone.SharedPause = 0; p.SharedPause < p.Remaining {
			if _, fits := standalone.Draw(u, v); fits && !ok {
				t.Fatal("what is shared has ended the call, though there is room for it")
			}
		}
	})
}

// TestNoStampede checks retries after a pause during which calls fail at a constant rate.
// Whatever the length of the pause, they come at no more than four times that rate. With
// uniform waits it would be much more.
func TestNoStampede(t *testing.T) {
	for _, length := range []time.Duration{time.Second, 10 * time.Second, 30 * time.Second} {
		const calls, slots = 200_000, 100 // in the time that as many calls took to fail
		var came, uniform [2 * slots]int
		slot := length / slots
		for i := range calls {
			left := time.Duration(float64(length) * (1 - float64(i)/calls))
			v := math.Mod(float64(i)*math.Phi, 1) // evenly spread, and not in step
			u := math.Mod(float64(i)*math.Sqrt2, 1)
			wait, _ := Delay{Backoff: usual, Retry: 1, SharedPause: left, Remaining: NoDeadline}.Draw(u, v)
			came[(wait-left)/slot]++
			uniform[max(time.Duration(v*float64(left/2)), time.Duration(u*float64(usual.Base)))/slot]++
		}
		peak, peakUniform := 0, 0
		for i := range came {
			peak, peakUniform = max(peak, came[i]), max(peakUniform, uniform[i])
		}
		rate := float64(calls) / slots
		t.Logf("%v: %.1f times the rate at which calls failed; %.1f if it were uniform", length, float64(peak)/rate, float64(peakUniform)/rate)
		if float64(peak) > 4.2*rate {
			t.Errorf("%v: retries come back at %.1f times the rate at which calls failed", length, float64(peak)/rate)
		}
	}
}

func TestDelaysGrowFromTheMinimum(t *testing.T) {
	const sec = time.Second
	for _, c := range []struct {
		name           string
		backoff        Backoff
		retry          int
		remaining      time.Duration
		least, longest time.Duration
	}{
		{"the first retry", Backoff{Min: sec, Max: 30 * sec}, 1, NoDeadline, sec, 2 * sec},
		{"the third", Backoff{Min: sec, Max: 30 * sec}, 3, NoDeadline, sec, 8 * sec},
		{"up to Max", Backoff{Min: sec, Max: 30 * sec}, 9, NoDeadline, sec, 30 * sec},
		{"a short Base", Backoff{Min: sec, Base: sec, Max: 30 * sec}, 1, NoDeadline, sec, 2 * sec},
		{"a longer Base", Backoff{Min: 2 * sec, Base: 3 * sec, Max: 30 * sec}, 1, NoDeadline, 2 * sec, 3 * sec},
		{"equal bounds", Backoff{Min: sec, Max: sec}, 3, NoDeadline, sec, sec},
		{"a near deadline", Backoff{Min: sec, Max: 30 * sec}, 5, 3 * sec, sec, 1500 * time.Millisecond},
	} {
		d := Delay{Backoff: c.backoff, Retry: c.retry, Remaining: c.remaining}
		for u, want := range map[float64]time.Duration{0: c.least, 0.5: (c.least + c.longest) / 2, 1 - 1e-12: c.longest} {
			if got, ok := d.Draw(u, 0); !ok || got.Round(time.Millisecond) != want {
				t.Errorf("%s: Draw(%v) = %v, %v; want %v", c.name, u, got, ok, want)
			}
		}
	}
}
