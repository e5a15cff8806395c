package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestWindowMovesWhenSecondsExceed32Bits(t *testing.T) {
	for _, limit := range []time.Duration{1 << 31 * time.Second, 1 << 32 * time.Second} {
		s := NewStandalone("svc")
		for now := limit - time.Minute; now < limit+time.Minute; now += time.Second {
			s.calls.add(now, inspect.CallCounts{Failed: 1}, model.FailedAttempts{})
			if now < limit {
				continue
			}
			if got := s.Status(now); got.Calls.Failed != windowSeconds || got.RecentFailures > 30 {
				t.Fatalf("%v after the limit: %+v", now-limit, got)
			}
			if new(recentOutcomes).failedLately(now) {
				t.Fatalf("%v after the limit, events that never happened count as recent", now-limit)
			}
		}
	}
}
