package member_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestZonesComeAndGo checks that an outlier stays ejected when a member of another zone starts or
// stops calling the same pods.
func TestZonesComeAndGo(t *testing.T) {
	const pods = 5
	s := newAmong(t, names(8), true)
	totals := map[string]*[pods]model.Totals{}
	ejected := model.Ratio(0) // the most recently published share
	tick := func(zones ...string) {
		for i, zone := range zones {
			from := s.others[i]
			if totals[from] == nil {
				totals[from] = new([pods]model.Totals)
			}
			var rows []wire.ReportRow
			for p := range pods {
				c := &totals[from][p]
				if c.Demand += 5; p == 0 {
					c.FailFast += 5
				} else {
					c.OK += 5
					c.OKLatency += 50 * time.Millisecond
				}
				rows = append(rows, wire.ReportRow{Service: "svc", Health: 255, Sample: model.Sample{
					Endpoint: fmt.Sprint("pod-", p), AdmitRatio: model.AdmitAll, Timeout: time.Second, Totals: *c, Place: model.Place{Zone: zone},
				}})
			}
			s.report(from, rows...)
		}
		for _, c := range s.tick().Broadcasts {
			m, err := wire.Decode(c.Data)
			if err != nil {
				t.Fatal(err)
			}
			for _, row := range m.Verdicts.Rows {
				if row.Endpoint == "pod-0" {
					ejected = row.Avoid
				}
			}
		}
	}
	for range 20 {
		tick("b", "b", "b")
	}
	if ejected == 0 {
		t.Fatal("the bad pod is not avoided")
	}
	for i := range 200 {
		if zones := []string{"b", "b", "b", "a"}; i < 20 {
			tick(zones...)
		} else {
			tick(zones[:3]...)
		}
		if ejected == 0 {
			t.Fatalf("not avoided any more %d ticks after a member of another zone has come", i)
		}
	}
}

// TestEjectionSurvivesAggregatorChange checks that an ejection lasts for a moment after the
// verdicts stop, and that a member without peers drops it.
func TestEjectionSurvivesAggregatorChange(t *testing.T) {
	s := newMember(t)
	row := closed
	row.Avoid, row.Fault = model.RatioOf(.9), inspect.FaultHangs
	for _, name := range s.stewards[:2] {
		s.hear(name, row)
	}
	was := s.advice
	if was.Eject != row.Avoid {
		t.Fatalf("it is not avoided: %+v", was)
	}
	s.wait(7 * time.Second) // verdicts like these count for 5 s
	if a := &s.advice; a.FreshVerdicts > 0 || a.Eject != was.Eject || a.Fault != was.Fault || a.Ejection != was.Ejection {
		t.Errorf("2 s after the last verdict has expired: %+v", a)
	}
	if s.wait(4 * time.Second); s.advice.Eject > 0 {
		t.Errorf("6 s after the last verdict has expired: %+v", s.advice)
	}
	for _, name := range s.stewards[:2] {
		s.hear(name, row)
	}
	s.node.SetMembers(member.NewRoster([]string{s.self}))
	if s.tick(); s.advice.Eject > 0 {
		t.Errorf("alone: %+v", s.advice)
	}
}

// TestEjectionSurvivesFewReporters checks that an endpoint stays ejected when only one member still
// reports about it, as happens once all have ejected it. One member's observation starts no
// ejection at the others.
func TestEjectionSurvivesFewReporters(t *testing.T) {
	row := closed
	row.Avoid, row.Fault = model.RatioOf(.9), inspect.FaultFails
	alone := row
	alone.Reporters = 1
	for _, tc := range []struct {
		name  string
		first wire.VerdictRow
		want  model.Ratio
	}{
		{"all have seen it fail", row, row.Avoid},
		{"one has seen it fail", alone, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newMember(t)
			s.idle = true
			s.wait(10 * time.Second) // it counts as a reporter for 7 s
			for _, v := range []wire.VerdictRow{tc.first, alone, alone} {
				for _, name := range s.stewards {
					s.hear(name, v)
				}
				s.wait(time.Second)
			}
			if s.advice.Eject != tc.want {
				t.Errorf("%.2f of the calls avoid it, want %.2f", s.advice.Eject.Float(), tc.want.Float())
			}
		})
	}
}

// TestIdleMemberPollsEjections checks that a member without calls keeps track of ejected endpoints
// for a while, but does not poll forever.
func TestIdleMemberPollsEjections(t *testing.T) {
	s := newMember(t)
	row := closed
	row.Avoid, row.Fault = model.RatioOf(.9), inspect.FaultHangs
	for _, name := range s.stewards {
		s.hear(name, row)
	}
	s.idle = true
	asked := 0
	idle := func(d time.Duration) {
		for end := s.now + d; s.now < end; {
			for _, to := range s.tick().Sends {
				s.hear(to.To, row)
				asked++
			}
		}
	}
	idle(3 * time.Second) // it goes on to report for 2 s
	asked = 0
	idle(50 * time.Second)
	if s.advice.Eject != row.Avoid {
		t.Errorf("after 53 s without calls %.2f of them avoid it, want %.2f", s.advice.Eject.Float(), row.Avoid.Float())
	}
	if n := asked / len(s.stewards); n > 15 {
		t.Errorf("it has asked each steward %d times in 50 s", n)
	}
	idle(20 * time.Second)
	asked = 0
	if idle(time.Minute); asked > 0 {
		t.Errorf("after 73 s without calls it has sent %d more reports", asked)
	}
}
