package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Onset records the evidence on which a restriction began. It is kept because the evidence of the
// current advice often covers only the latest probes.
type Beginning struct {
	Evidence Evidence
	At       time.Duration // local time at which the evidence was current
}

// onsetGatherPeriod is how long the evidence of an Onset may be replaced by stronger evidence. The
// first aggregators to decide have often seen only a few attempts.
const onsetGatherPeriod = time.Second

// CarryOnset sets a.Onset, given the previous advice: it keeps, updates or restarts the onset.
func (a *Advice) BeginFrom(was *Advice) {
	b := was.Begun
	switch {
	case !a.InForce() || a.Source == SourceOperator:
		a.Begun = nil
	case b == nil, a.Phi < PhiFull && was.Phi == PhiFull && !was.Outage.Down(), a.Outage.Down() && !was.Outage.Down() && was.Phi == PhiFull, b.Evidence.Outcomes == 0:
		a.Begun = &Beginning{a.Evidence, a.AsOf}
	case a.AsOf-b.At < onsetGatherPeriod && a.Evidence.Failures > b.Evidence.Failures:
		a.Begun = &Beginning{a.Evidence, b.At}
	default:
		a.Begun = b
	}
}

// OnsetEvidence returns the evidence on which the restriction began, and its age. It returns zero
// values if the current Evidence is not noticeably newer.
func (a *Advice) Began(now time.Duration) (e Evidence, ago time.Duration) {
	if b := a.Begun; b != nil && b.Evidence.Outcomes > 0 && a.AsOf-b.At >= onsetGatherPeriod {
		return b.Evidence, max(now-b.At, 0)
	}
	return Evidence{}, 0
}

// Decided extends a reason with who reported the evidence, who decided, and how long ago.
func Decided(reason string, e *Evidence, age time.Duration) string {
	if e.Steward == "" {
		return fmt.Sprintf("%s; this process decided %s ago", reason, clock.Format(age))
	}
	return fmt.Sprintf("%s, reported by %d members; aggregator %s decided %s ago", reason, e.Reporters, e.Steward, clock.Format(age))
}

// Reason describes why an endpoint is restricted. It prefers the evidence of the onset, if there is
// any, to the current evidence.
func Reason(is, began Evidence, ago time.Duration) string {
	if began.Outcomes == 0 {
		return is.String()
	}
	return fmt.Sprintf("since %v, %s ago", began, clock.Format(ago))
}
