package waitqueue

import "testing"

func TestFailsSelectively(t *testing.T) {
	for _, tc := range []struct {
		name                   string
		slowShare, failureRate float64
		want                   bool
	}{
		{"a broken route", 0, 0.3, true},
		{"load shedding", 1, 0.3, false},
		{"a busy broken route beside slow calls", 1, 0.8, true},
	} {
		h := health{partialUntil: start + partialMemory, lastRejection: start, slowShare: tc.slowShare, failureRate: tc.failureRate}
		if got := h.failsSelectively(start); got != tc.want {
			t.Errorf("%s: failsSelectively() = %v, want %v", tc.name, got, tc.want)
		}
	}
}
