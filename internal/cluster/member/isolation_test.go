package member_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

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
				admitRatio = min(admitRatio, row.AdmitRatio)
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
