package aggregator_test

import (
	"testing"
	"time"
)

func TestBreakerWaitsLongerAtASlowEndpoint(t *testing.T) {
	const slow = 600 * time.Millisecond
	for name, test := range map[string]struct {
		before, during load
		ticks          int
		opens          bool
	}{
		"fast endpoint": {load{ok: 10, latency: healthy}, load{slow: 10}, 40, true},
		"slow endpoint": {load{ok: 10, latency: slow}, load{slow: 10}, 40, false},
		"long hang":     {load{ok: 10, latency: slow}, load{slow: 10}, 104, true},
		"fast failures": {load{ok: 10, latency: slow}, load{fast: 10}, 12, true},
	} {
		b := newBench(t, 5)
		for range 40 {
			b.tick(test.before)
		}
		for range test.ticks {
			b.tick(test.during)
		}
		if got := b.d.Outage.Down(); got != test.opens {
			t.Errorf("%s: the shared breaker is open: %v, want %v", name, got, test.opens)
		}
	}
}
