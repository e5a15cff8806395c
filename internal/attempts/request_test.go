package attempts

import (
	"testing"
	"time"
)

// TestWaited checks that overlapping waits count once, however many calls a server has in flight.
func TestWaited(t *testing.T) {
	const ms = time.Millisecond
	r := new(Request)
	for _, tc := range []struct{ from, to, sum time.Duration }{
		{-50 * ms, 50 * ms, 100 * ms}, // The clock may start at any value.
		{0, 80 * ms, 130 * ms},        // overlaps with the first wait
		{0, 60 * ms, 130 * ms},
		{200 * ms, 205 * ms, 130 * ms}, // too short to count
		{200 * ms, 300 * ms, 230 * ms},
	} {
		if r.Waited(tc.from, tc.to); r.WaitedFor() != tc.sum {
			t.Errorf("after %v to %v the server has waited for %v, want %v", tc.from, tc.to, r.WaitedFor(), tc.sum)
		}
	}
}
