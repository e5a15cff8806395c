package procpause

import (
	"testing"
	"time"
)

func TestRunQueue(t *testing.T) {
	for _, tc := range []struct {
		name    string
		samples []int64 // in milliseconds, oldest first
		want    int64
	}{
		{"ordinary time slices", []int64{24, 24, 24}, 0},
		{"the shortest delay that counts", []int64{25, 25, 25}, 25},
		{"two pauses", []int64{0, 900, 900}, 0},
		{"the median", []int64{30, 900, 70, 40, 50}, 50},
		{"a recovery", []int64{90, 90, 90, 90, 90, 0, 0, 0}, 0},
	} {
		var q runQueue
		for _, n := range tc.samples {
			q.add(time.Duration(n) * time.Millisecond)
		}
		if got := time.Duration(q.delay.Load()).Milliseconds(); got != tc.want {
			t.Errorf("%s: %d ms, want %d ms", tc.name, got, tc.want)
		}
	}
}
