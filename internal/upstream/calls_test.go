package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestCallsWithAStaleClockReading checks that a caller that was delayed after reading the clock does
// not erase the rolling window, and that a clock that starts again does.
func TestCallsWithAStaleClockReading(t *testing.T) {
	for _, tc := range []struct {
		now  time.Duration
		want uint64
	}{{99 * time.Second, 6}, {95 * time.Second, 6}, {time.Second, 1}} {
		var c callCounter
		c.add(100*time.Second, inspect.CallCounts{Failed: 5}, model.FailedAttempts{})
		c.add(tc.now, inspect.CallCounts{Failed: 1}, model.FailedAttempts{})
		if got, _, _ := c.recent(tc.now); got.Failed != tc.want {
			t.Errorf("at %v the window has %d failed calls, want %d", tc.now, got.Failed, tc.want)
		}
	}
}
