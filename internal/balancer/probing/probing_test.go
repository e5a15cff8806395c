package probing

import (
	"testing"
	"time"
)

// Callers read the clock before they lock the schedule, so their timestamps arrive out of order.
func TestLateTimestampsEarnNoCredit(t *testing.T) {
	const start = time.Hour
	failure := Failure{Kind: Unrepeatable, EndsCall: true, Opened: true}
	for name, late := range map[string]func(*Schedule){
		"Admits": func(s *Schedule) { s.Admits(start, Unrepeatable, 1) },
		"Sent":   func(s *Schedule) { s.Sent(start) },
		"Failed": func(s *Schedule) { s.Failed(start, failure) },
	} {
		t.Run(name, func(t *testing.T) {
			var s Schedule
			s.Failed(start, failure)
			for range 10 {
				if s.Admits(start+minInterval/2, Unrepeatable, 1) {
					t.Fatal("a probe is due after half of the interval")
				}
				late(&s)
			}
			if !s.Admits(start+minInterval, Unrepeatable, 1) {
				t.Error("no probe is due after the interval")
			}
		})
	}
}

// A group may outlive a testing/synctest bubble, and each bubble sets the clock back.
func TestProbesContinueAfterTheClockIsSetBack(t *testing.T) {
	var s Schedule
	s.Failed(2*time.Hour, Failure{Kind: Unrepeatable, EndsCall: true, Opened: true})
	if s.Admits(time.Hour, Unrepeatable, 1) || !s.Admits(time.Hour+minInterval, Unrepeatable, 1) {
		t.Error("a probe should be due one interval after the clock was set back")
	}
}
