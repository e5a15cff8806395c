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

func TestAllowedTimeSurvivesTheWrapOfSummedLatencies(t *testing.T) {
	const latency = 10 * time.Second
	var counter overrunCounter
	var s model.Sample
	for day := range 400 { // with a thousand calls in flight
		s.Totals.OK += uint64(1000 * 24 * time.Hour / latency)
		s.Totals.OKLatency += 1000 * 24 * time.Hour
		s.Totals.OKLatency %= model.LatencyWrap * time.Microsecond
		counter.record(time.Duration(day)*24*time.Hour, &s, true)
		if got := counter.allowed.Round(time.Millisecond); got != 10*latency {
			t.Fatalf("on day %d an attempt is overdue after %v", day, got)
		}
	}
}
