package probing

import (
	"testing"
	"time"
)

// callsUntilProbe makes calls that a failure would end, the first one gap after from. It returns the
// number of the first call that is admitted. after is called after each call that is not.
func callsUntilProbe(s *Schedule, from, gap time.Duration, after func()) int {
	const giveUp = 1000
	for n := 1; n < giveUp; n++ {
		if s.Admits(from+time.Duration(n)*gap, Unrepeatable, 1, false) {
			return n
		}
		after()
	}
	return giveUp
}

var lossy = Failure{Kind: Unrepeatable, EndsCall: true, Opened: true}

// Callers read the clock before they lock the schedule, so their timestamps arrive out of order.
func TestLateTimestampsEarnNoCredit(t *testing.T) {
	const start = time.Hour
	for name, late := range map[string]func(*Schedule){
		"Admits": func(s *Schedule) { s.Admits(start, Unrepeatable, 1, false) },
		"Sent":   func(s *Schedule) { s.Sent(start) },
		"Failed": func(s *Schedule) { s.Failed(start, lossy) },
	} {
		t.Run(name, func(t *testing.T) {
			var s Schedule
			s.Failed(start, lossy)
			if n := callsUntilProbe(&s, start, minInterval/32, func() { late(&s) }); n != 32 {
				t.Errorf("call %d is the probe, want call 32, at the end of the interval", n)
			}
		})
	}
}

// A group may outlive a testing/synctest bubble, and each bubble sets the clock back.
func TestProbesContinueAfterTheClockIsSetBack(t *testing.T) {
	var s Schedule
	s.Failed(2*time.Hour, lossy)
	if n := callsUntilProbe(&s, time.Hour, minInterval/32, func() {}); n != 33 {
		t.Errorf("call %d is the probe, want call 33, one interval after the first", n)
	}
}

func TestAtMostOneInTenRareWritesIsAProbe(t *testing.T) {
	for _, gap := range []time.Duration{5 * time.Second, time.Minute, time.Hour} {
		var s Schedule
		s.Failed(time.Hour, lossy)
		if n := callsUntilProbe(&s, time.Hour, gap, func() {}); n < 10 || n > 11 {
			t.Errorf("with a call every %v, call %d is the probe; want the tenth or the eleventh", gap, n)
		}
	}
}

func TestWhichEjectionProbesAreAdmitted(t *testing.T) {
	const onset = time.Hour
	for name, tc := range map[string]struct {
		after         time.Duration
		ejectionProbe bool
		want          bool
	}{
		"within the interval": {time.Second, true, false},
		"after the interval":  {time.Minute, true, true},
		"an ordinary write":   {time.Minute, false, false},
	} {
		var s Schedule
		s.Failed(onset, lossy)
		if got := s.Admits(onset+tc.after, Unrepeatable, 1, tc.ejectionProbe); got != tc.want {
			t.Errorf("%s: Admits returns %t, want %t", name, got, tc.want)
		}
	}
}

func TestMarkOverdue(t *testing.T) {
	const now = time.Hour
	overdue := func(s *Schedule) { s.MarkOverdue(now, 3) }
	fails := func(s *Schedule) { s.beginFailing(now) }
	earlierSuccess := func(s *Schedule) { s.Succeeded(now-time.Second, Repeatable) }
	for name, tc := range map[string]struct {
		history              []func(*Schedule)
		failing, onlyOverdue bool
	}{
		"it counts as failing":              {[]func(*Schedule){overdue}, true, true},
		"any success ends it":               {[]func(*Schedule){overdue, earlierSuccess}, false, false},
		"failures confirm it":               {[]func(*Schedule){overdue, fails, earlierSuccess}, true, false},
		"it does not weaken known failures": {[]func(*Schedule){fails, overdue}, true, false},
	} {
		var s Schedule
		for _, event := range tc.history {
			event(&s)
		}
		if s.failing != tc.failing || s.OnlyOverdue() != tc.onlyOverdue {
			t.Errorf("%s: failing is %v, and OnlyOverdue is %v", name, s.failing, s.OnlyOverdue())
		}
	}
}

func TestWhichFailuresAStandbyForgets(t *testing.T) {
	const failedAt = time.Hour
	for _, tc := range []struct {
		name                 string
		age, preferredServed time.Duration
		forgets              bool
	}{
		{"old ones of an earlier failover", maxInterval + time.Second, failedAt + time.Second, true},
		{"not recent ones", maxInterval, failedAt + time.Second, false},
		{"nor those of this failover", time.Hour, failedAt - time.Second, false},
	} {
		var s Schedule
		s.Failed(failedAt, lossy)
		began := failedAt + tc.age
		s.Sent(began)
		s.ForgetOldFailures(began, tc.preferredServed)
		s.Succeeded(began, Unrepeatable)
		if got := s.Healthy(began); got != tc.forgets {
			t.Errorf("%s: Healthy returns %t", tc.name, got)
		}
	}
}
