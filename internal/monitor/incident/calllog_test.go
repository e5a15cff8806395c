package incident

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestCallLogKeepsTheStartOfALongSecondFault(t *testing.T) {
	const tick = 250 * time.Millisecond
	for _, length := range []time.Duration{5 * time.Minute, 30 * time.Minute} {
		var log CallLog
		var start time.Time
		second := start.Add(100 * time.Second)
		for at := start; !at.After(second.Add(length)); at = at.Add(tick) {
			log.Add(at, inspect.CallCounts{Failed: uint64(at.Sub(start) / tick)})
		}
		got, want := log.between(second, second.Add(length)).Failed, uint64(length/tick)
		if got > want || got < want*99/100 {
			t.Errorf("a fault of %v has %d failed calls, want %d", length, got, want)
		}
	}
}
