package member

import (
	"math"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/joint"
)

// decisive returns the verdict to quote as the reason for the advice: one with the same phi or,
// if phi is 1, the same retry mode. It prefers a verdict whose steward has seen outcomes, if need be one with
// another phi below 1.
func decisive(fresh []*held, a *facts.Advice) (by *held) {
	for _, h := range fresh {
		same := h.row.Phi == a.Phi || h.row.Back > 0 && a.Mode == joint.RetryNone
		if a.Phi == facts.PhiFull {
			same = h.row.Mode == a.Mode
		}
		if same && (by == nil || by.row.Outcomes == 0) {
			by = h
		}
	}
	for _, h := range fresh { // a steward that has just been appointed goes by the others
		if by != nil && by.row.Outcomes == 0 && by.row.Phi < facts.PhiFull && h.row.Phi < facts.PhiFull && h.row.Outcomes > 0 {
			by = h
		}
	}
	return by
}

// evidence returns the evidence that the verdict carries.
func (h *held) evidence() facts.Evidence {
	r := &h.row
	return facts.Evidence{
		Steward: h.origin.Member, State: r.State.String(), Reporters: int(min(r.Reporters, math.MaxInt32)),
		Failures: r.Failures, Silent: r.Silent, Outcomes: r.Outcomes, Window: r.Window,
		Latency: r.Latency, Baseline: r.L0, Demand: float64(r.Demand) / 1000,
	}
}
