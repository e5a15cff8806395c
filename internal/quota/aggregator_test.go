package quota

import (
	"fmt"
	"testing"
	"time"
)

// busy has the first members of fifty report a demand of 8 calls per second and a usage of 2.
func busy(s *Aggregator, now time.Duration, members int) {
	for m := range members {
		s.Report(now, fmt.Sprint(m), 1, uint64(now/Tick)+1, Report{Want: 8, Next: 1, Limit: 100, Burst: 100, Used: 2 * now.Seconds(), Lately: .5, Unit: 1})
	}
}

// TestNewAggregatorReservesShares checks that a new aggregator, to which only some members report,
// reserves the shares of the others for a while. It does not if a single member reports, as when a
// quota is first used.
func TestNewAggregatorReservesShares(t *testing.T) {
	for _, tc := range []struct {
		heard       int
		after       time.Duration
		least, most float64
	}{{25, 3 * time.Second, 1.5, 2.1}, {25, 20 * time.Second, 4, 8}, {1, time.Second, 90, 300}} {
		s := NewAggregator(0)
		s.SetMembership(50, 0, everybody)
		level := 0.
		for now := time.Duration(0); now <= tc.after; now += Tick {
			busy(s, now, tc.heard)
			level = s.level(now)
		}
		if level < tc.least || level > tc.most {
			t.Errorf("with %d of 50 heard the level is %.3g after %v, want %v to %v", tc.heard, level, tc.after, tc.least, tc.most)
		}
	}
}

// TestLateRejections checks that a rejection may be reported one report after its call, but that
// there cannot be more rejections than calls.
func TestLateRejections(t *testing.T) {
	for claimed, want := range map[float64]float64{3: 3, 1e6: 4} {
		s := NewAggregator(0)
		s.Report(0, "a", 1, 1, Report{Next: 1, Limit: 100, Burst: 100})
		s.Report(Tick, "a", 1, 2, Report{Next: 1, Limit: 100, Burst: 100, Used: 4})
		s.Report(2*Tick, "a", 1, 3, Report{Next: 1, Limit: 100, Burst: 100, Used: 4, Refused: claimed})
		if got := s.members.Get("a").refused; got < 3 || got > want {
			t.Errorf("of %v refusals %v count, want 3 to %v", claimed, got, want)
		}
	}
}

// TestWholeReportCounts checks that the usage of a member with the whole limit counts in full, even
// if reports were lost, and that an implausible amount does not.
func TestWholeReportCounts(t *testing.T) {
	for _, tc := range []struct {
		name       string
		after      time.Duration
		used, want float64
	}{
		{"slightly more than its level", Tick, 30, 30},
		{"three reports were lost", 4 * Tick, 100, 100},
		{"far more than its level", Tick, 1e6, 31.25},
	} {
		s := NewAggregator(0)
		s.SetMembership(6, 0, everybody)
		s.Report(0, "a", 1, 1, Report{Next: 1, Limit: 100, Burst: 100})
		a := s.members.Get("a")
		a.credit, a.level, a.levelSentAt = 0, 100, 0
		if got, _ := s.clampReport(tc.after, a, tc.used, 0, false); got != tc.want {
			t.Errorf("%s: %v of %v count, want %v", tc.name, got, tc.used, tc.want)
		}
	}
}
