package quota

import (
	"testing"
	"time"
)

func TestLevelThatFallsByOneSlotIsSent(t *testing.T) {
	for _, limit := range []float64{4, 20, 1000} {
		s := NewAggregator(-time.Hour)
		s.Report(0, "busy", 1, 1, slotsReport(limit, 2*limit, limit))
		s.Allocate(0, "busy")
		s.Report(0, "waits", 1, 1, slotsReport(limit, 1, 0))
		s.Allocate(0, "waits")
		sent := map[string]float64{}
		s.Reassign(0, func(member string, a Allocation) { sent[member] = a.Level })
		if sent["busy"] != limit-1 {
			t.Errorf("the levels %v are sent, want %v for the busy member", sent, limit-1)
		}
	}
}
