package backoff

import (
	"math"
	"testing"
	"time"
)

// usual is a Backoff with numbers that do not change with the defaults.
var usual = Backoff{Base: 10 * time.Millisecond, Max: 2 * time.Second}

func TestLongestDelay(t *testing.T) {
	const ms, forever = time.Millisecond, time.Duration(math.MaxInt64)
	for _, tc := range []struct {
		backoff Backoff
		n       int
		typical time.Duration
		want    time.Duration
	}{
		{Backoff{}, 1, 0, DefaultBaseDelay},
		{Backoff{}, math.MaxInt, 0, DefaultMaxDelay},
		{Backoff{Max: -1}, math.MaxInt, 0, DefaultMaxDelay},
		{Backoff{Base: DefaultMaxDelay - 1}, 2, 0, DefaultMaxDelay},
		{Backoff{Base: 2 * DefaultMaxDelay}, 1, 0, 2 * DefaultMaxDelay},
		{Backoff{Base: 2 * DefaultMaxDelay}, 2, 0, 2 * DefaultMaxDelay},
		{Backoff{Base: 2 * DefaultMaxDelay}, 1, time.Hour, 2 * DefaultMaxDelay},
		{usual, 1, 0, 10 * ms},
		{usual, 2, 0, 20 * ms},
		{usual, 8, 0, 1280 * ms},
		{usual, 9, 0, 2 * time.Second},
		{usual, 0, 0, 10 * ms}, // there is no retry 0
		{usual, 1, 9 * ms, 10 * ms},
		{usual, 1, 70 * ms, 70 * ms}, // the observed latency
		{usual, 3, 70 * ms, 280 * ms},
		{usual, 1, time.Minute, 2 * time.Second},
		{Backoff{Base: 3 * ms, Max: 10 * ms}, 2, 0, 6 * ms},
		{Backoff{Base: 3 * ms, Max: 10 * ms}, 3, 0, 10 * ms},
		{Backoff{Base: 30 * ms, Max: 10 * ms}, 1, 0, 10 * ms},
		{Backoff{Base: -1}, 5, time.Second, 0},
		{Backoff{Base: forever, Max: forever}, 1, 0, forever},
		{Backoff{Base: 1, Max: forever}, 62, 0, 1 << 61},
		{Backoff{Base: 1, Max: forever}, 65, 0, forever},
	} {
		if got := tc.backoff.Longest(tc.n, tc.typical); got != tc.want {
			t.Errorf("%+v, retry %d, typically %v: %v at most, want %v", tc.backoff, tc.n, tc.typical, got, tc.want)
		}
	}
}

// TestFullJitter checks that delays are uniform within [0, Longest], both ends included.
func TestFullJitter(t *testing.T) {
	wait := func(b Backoff, u float64) time.Duration {
		d, _ := Delay{Backoff: b, Retry: 1, Remaining: NoDeadline}.Draw(u, 0)
		return d
	}
	const forever, last = time.Duration(math.MaxInt64), 1 - 1.0/(1<<53)
	for _, tc := range []struct {
		backoff Backoff
		u       float64
		want    time.Duration
	}{
		{usual, 0, 0},
		{usual, .25, 2500 * time.Microsecond},
		{usual, last, 10 * time.Millisecond},
		{Backoff{Base: 1}, .49, 0},
		{Backoff{Base: 1}, .5, 1},
		{Backoff{Base: -1}, last, 0},
		{Backoff{Base: forever, Max: forever}, .5, 1 << 62},
		{Backoff{Base: forever, Max: forever}, last, forever - 1023}, // limited by the precision of a float64
	} {
		if got := wait(tc.backoff, tc.u); got != tc.want {
			t.Errorf("%+v at %v: waits %v, want %v", tc.backoff, tc.u, got, tc.want)
		}
	}
	var sum [10]int
	for i := range 1000 {
		sum[wait(Backoff{Base: 9, Max: 9}, float64(i)/1000)]++
	}
	for d, n := range sum {
		if n != 100 {
			t.Errorf("%d of 1000 evenly spread draws wait %d of 9 ns, want 100", n, d)
		}
	}
}

func TestTotalAddsLongestDelays(t *testing.T) {
	const limit = 30 * time.Second
	for _, b := range []Backoff{{}, usual, {Base: -1}, {Base: math.MaxInt64}, {Base: time.Second, Max: 1}, {Max: math.MaxInt64}} {
		var want time.Duration
		for n := range 70 {
			if got := b.Total(n, limit); got != want {
				t.Fatalf("%+v: %d delays take %v, want %v", b, n, got, want)
			}
			want += min(b.Longest(n+1, 0), limit-want)
		}
	}
}
