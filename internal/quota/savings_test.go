package quota

import (
	"math"
	"testing"
	"time"
)

// hourlyReport returns an active member's report under a limit of 36,000 per hour. Ten members may
// save 710 of these together.
func hourlyReport(used float64) Report {
	return Report{Next: 1, Limit: 10, Burst: 36000, Windows: true, Used: used, Lately: used, Unit: 1}
}

// hourlyAggregator returns an aggregator of ten members, to which member "a" has reported.
func hourlyAggregator() *Aggregator {
	s := NewAggregator(0)
	s.SetMembership(10, 0, everybody)
	s.Report(0, "a", 1, 1, hourlyReport(0))
	return s
}

// TestAllowedUsageCounts checks that all that a member was allowed to send enters the window, and
// that an implausible amount does not.
func TestAllowedUsageCounts(t *testing.T) {
	for _, tc := range []struct {
		name, member string
		used         float64
		least, most  float64
	}{
		{"a member at the highest level", "a", 120, 120, 120},
		{"the savings of a member that was idle", "b", 71, 71, 71},
		{"more than it can have saved", "b", 1e6, 71, 100},
	} {
		s := hourlyAggregator()
		a := s.members.Get("a")
		a.credit, a.level, a.levelSentAt = 0, MaxLevelFactor*s.limit, 0
		s.Report(4*time.Second, tc.member, 1, 2, hourlyReport(tc.used))
		if got := s.estimator.Window.sum; got < tc.least || got > tc.most {
			t.Errorf("%s: %v of %v count, want %v to %v", tc.name, got, tc.used, tc.least, tc.most)
		}
	}
}

// TestWindowLeavesSavingsToMembers checks that a busy member does not get the part of a window that
// the nine idle ones can spend at any time.
func TestWindowLeavesSavingsToMembers(t *testing.T) {
	for left, wantAdmitted := range map[float64]bool{700: true, 630: false} {
		s := hourlyAggregator()
		a := s.members.Get("a")
		a.Want, a.level = 100, 10
		s.estimator.Window.Accepted(0, 36000-left)
		if level := s.level(Tick); (level > 0) != wantAdmitted {
			t.Errorf("with %v left in the window, the level is %v", left, level)
		}
	}
}

// TestBalanceCoversSavings checks that the balance and the members' savings together stay within a
// provider's token bucket, and that spent savings are repaid.
func TestBalanceCoversSavings(t *testing.T) {
	for balance, want := range map[float64]float64{1e6: 36000 - 710, -500: -500, -1e6: -10 - 710} {
		s := hourlyAggregator()
		s.estimator.Window.Set(0, s.limit)
		s.balance = balance
		s.level(0)
		if math.Abs(s.balance-want) > 1e-6 {
			t.Errorf("a balance of %v becomes %v, want %v", balance, s.balance, want)
		}
	}
}
