package member_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// TestEvidence checks that advice in force names its aggregator, its evidence and its time.
func TestEvidence(t *testing.T) {
	s := newMember(t)
	row := dim
	row.Failures, row.Outcomes, row.Window, row.Demand = 30, 40, 500*time.Millisecond, 1_234_567
	for _, x := range s.stewards[:2] {
		s.hear(x, row)
	}
	at := s.now
	s.wait(time.Second)
	e := s.advice.Evidence
	if e.Aggregator == "" || e.State != "dim" || e.Reporters != 5 || e.Failures != 30 || e.Outcomes != 40 || e.Demand != 1234.567 || s.advice.AsOf != at {
		t.Errorf("%+v as of %v", e, s.advice.AsOf)
	}
}

// TestEvidenceIsTheDecision checks that the aggregator named in the advice decided the admit ratio
// in force (or the retry mode, if the ratio is 1) on the cited numbers. If any such aggregator has
// seen outcomes, the named one has.
func TestEvidenceIsTheDecision(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := newMember(t)
		said := map[string]wire.VerdictRow{}
		for _, x := range s.stewards {
			row := anyVerdict.Draw(t, "row")
			row.AdmitRatio, row.Reporters = max(row.AdmitRatio, 1), 5
			said[x] = row
			s.hear(x, row)
		}
		a := &s.advice
		if !a.InForce() {
			return
		}
		same := func(row wire.VerdictRow) bool {
			if a.AdmitRatio == model.AdmitAll {
				return row.Mode == a.Mode
			}
			return row.AdmitRatio == a.AdmitRatio || model.RatioOf(row.Back.Float()) == model.AdmitAll-a.AdmitRatio
		}
		seen := false
		for _, row := range said {
			seen = seen || same(row) && row.Outcomes > 0
		}
		e, by := &a.Evidence, said[a.Evidence.Aggregator]
		instead := !seen && by.AdmitRatio < model.AdmitAll && by.Outcomes > 0 // named in place of aggregators without evidence
		if !same(by) && !instead || by.State.String() != e.State || by.Failures != e.Failures || by.Outcomes != e.Outcomes || seen && e.Outcomes == 0 {
			t.Fatalf("phi %d, retries %v in force, by %+v; it has said %+v", a.AdmitRatio, a.Mode, e, by)
		}
	})
}
