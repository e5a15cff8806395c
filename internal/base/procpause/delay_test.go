package procpause

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

func TestDelayInVirtualTimeIsNotKept(t *testing.T) {
	const virtual = clock.MinRealTime / 2
	RecordDelay(virtual, time.Second)
	if got := LongestDelay(virtual, DelayMemory); got != 0 {
		t.Errorf("a later test would see a delay of %v", got)
	}
}
