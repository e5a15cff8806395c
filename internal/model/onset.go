package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Onset records the evidence on which a restriction began. It is kept because the evidence of the
// current advice often covers only the latest probes.
type Onset struct {
	Evidence inspect.Evidence
	At       time.Duration // local time at which the evidence was current
}

// onsetGatherPeriod is how long the evidence of an Onset may be replaced by stronger evidence. The
// first aggregators to decide have often seen only a few attempts.
const onsetGatherPeriod = time.Second

// CarryOnset sets a.Onset, given the previous advice: it keeps, updates or restarts the onset.
func (a *Advice) CarryOnset(was *Advice) {
	b := was.Onset
	switch {
	case !a.InForce() || a.Source == inspect.SourceOperator:
		a.Onset = nil
	case b == nil, a.AdmitRatio < AdmitAll && was.AdmitRatio == AdmitAll && !was.Outage.Down(), a.Outage.Down() && !was.Outage.Down() && was.AdmitRatio == AdmitAll, b.Evidence.Outcomes == 0:
		a.Onset = &Onset{a.Evidence, a.AsOf}
	case a.AsOf-b.At < onsetGatherPeriod && a.Evidence.Failures > b.Evidence.Failures:
		a.Onset = &Onset{a.Evidence, b.At}
	default:
		a.Onset = b
	}
}

// OnsetEvidence returns the evidence on which the restriction began, and its age. It returns zero
// values if the current Evidence is not noticeably newer.
func (a *Advice) OnsetEvidence(now time.Duration) (e inspect.Evidence, ago time.Duration) {
	if b := a.Onset; b != nil && b.Evidence.Outcomes > 0 && a.AsOf-b.At >= onsetGatherPeriod {
		return b.Evidence, max(now-b.At, 0)
	}
	return inspect.Evidence{}, 0
}

// Reason describes why an endpoint is restricted. It prefers the evidence of the onset, if there is
// any, to the current evidence.
func Reason(is, began inspect.Evidence, ago time.Duration) string {
	if began.Outcomes == 0 {
		return is.String()
	}
	return fmt.Sprintf("since %v, %s ago", began, inspect.FormatDuration(ago))
}
