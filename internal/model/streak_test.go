package model

import "testing"

func TestStreak(t *testing.T) {
	var s Streak
	if !s.Clean() {
		t.Error("not clean though nothing has failed")
	}
	for _, bad := range []Outcome{Failure, Slow} {
		s.Add(bad)
		for i := range cleanAfter {
			s.Add(Neutral)
			if s.Clean() {
				t.Fatalf("clean %d successes after a failure", i)
			}
			s.Add(Success)
		}
		if !s.Clean() {
			t.Errorf("not clean after %d successes", cleanAfter)
		}
	}
}
