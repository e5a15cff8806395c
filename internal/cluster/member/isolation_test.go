package member_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// TestLeftAlone checks a member that all others have left during an incident. It keeps the last
// restriction for ten seconds, or until some of its own calls have succeeded in a row.
func TestLeftAlone(t *testing.T) {
	for _, well := range []bool{false, true} {
		s := newMember(t)
		for _, x := range s.stewards {
			s.hear(x, dim)
		}
		s.node.SetMembers(member.NewRoster([]string{s.self}))
		s.idle = !well
		s.wait(5 * time.Second)
		want, mode := .25, coord.RetryNone
		if well {
			want, mode = 1, coord.RetryAll
		}
		if a := s.advice; a.AdmitRatio != model.RatioOf(want) || a.Mode != mode {
			t.Errorf("own calls succeed: %v; after 5 s phi is %.2f, retries %v", well, a.AdmitRatio.Float(), a.Mode)
		}
	}
}

// TestProcessPause checks that a process which was suspended until after an incident neither acts
// on its stale state nor sends it to others.
func TestProcessPause(t *testing.T) {
	s := newAggregator(t)
	counts := map[string]*model.Sample{}
	round := func(well bool) (admitRatio model.Ratio) {
		admitRatio = model.AdmitAll
		for _, from := range append(s.others, s.stewards...) {
			c := counts[from]
			if c == nil {
				c = &model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Timeout: time.Second}
				counts[from] = c
			}
			c.Totals.Demand += 10
			if well {
				c.Totals.OK += 10
			} else {
				c.Totals.FailSlow += 10
			}
			s.report(from, wire.ReportRow{Service: "svc", Health: 255, Sample: *c})
		}
		out := s.tick()
		told := [][]byte{}
		for _, x := range out.Broadcasts {
			told = append(told, x.Data)
		}
		for _, x := range out.Sends {
			told = append(told, x.Data)
		}
		for _, data := range told {
			m, err := wire.Decode(data)
			if err != nil || m.Verdicts == nil {
				t.Fatal(m, err)
			}
			for _, row := range m.Verdicts.Rows {
				admitRatio = min(admitRatio, row.Phi)
			}
		}
		return admitRatio
	}
	least := model.AdmitAll
	for range 20 {
		least = min(least, round(false))
	}
	if least == model.AdmitAll {
		t.Fatal("the steward has not dimmed")
	}
	s.now += 20*time.Second - aggregator.Tick
	for i := range 20 {
		if admitRatio := round(true); admitRatio < model.AdmitAll {
			t.Fatalf("in tick %d after a sleep it tells of phi %.3f", i, admitRatio.Float())
		}
	}
}
