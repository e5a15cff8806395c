package balancer

import (
	"testing"
	"time"
)

// TestFindQuota checks that the nearest healthy endpoint with quota takes the attempt, or else the
// one with the shortest wait.
func TestFindQuota(t *testing.T) {
	table := NewTable("", []Place{{Weight: 1}, {Weight: 1, Priority: 1}, {Weight: 1, Priority: 2}, {Weight: 1, Priority: 3, Off: true}})
	const never = time.Hour
	for _, tc := range []struct {
		waits []time.Duration
		want  int
		ok    bool
	}{
		{[]time.Duration{0, 0, 0, 0}, 0, true},
		{[]time.Duration{5, 0, 0, 0}, 1, true},
		{[]time.Duration{5, never, 0, 0}, 2, true},
		{[]time.Duration{5, 7, never, 0}, 0, false},
		{[]time.Duration{5, 3, 4, 0}, 1, false},
	} {
		var c Picker
		k := &known{}
		c.Begin(&table, k)
		at, ok := c.FindQuota(&table, k, 0, func(i int) (time.Duration, bool) { return tc.waits[i], tc.waits[i] == 0 })
		if at != tc.want || ok != tc.ok || c.At() != at {
			t.Errorf("with waits of %v the attempt goes to %d (%v), want %d", tc.waits, at, ok, tc.want)
		}
	}
}
