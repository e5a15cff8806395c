package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Beginning says why an endpoint began to be restricted. The evidence of what is in force is often only that of the last
// probes.
type Beginning struct {
	Evidence Evidence
	At       time.Duration // the local time at which it was current
}

// gathering is how long the evidence for a beginning may grow: those who decide first have often seen little.
const gathering = time.Second

// BeginFrom sets Begun when the advice follows another one.
func (a *Advice) BeginFrom(was *Advice) {
	b := was.Begun
	switch {
	case !a.InForce() || a.Source == SourceOperator:
		a.Begun = nil
	case b == nil, a.Phi < PhiFull && was.Phi == PhiFull && !was.Outage.Down(), a.Outage.Down() && !was.Outage.Down() && was.Phi == PhiFull, b.Evidence.Outcomes == 0:
		a.Begun = &Beginning{a.Evidence, a.AsOf}
	case a.AsOf-b.At < gathering && a.Evidence.Failures > b.Evidence.Failures:
		a.Begun = &Beginning{a.Evidence, b.At}
	default:
		a.Begun = b
	}
}

// Began returns the evidence on which the endpoint began to be restricted, and how long ago that was. It returns nothing if
// the Evidence of the advice is hardly later.
func (a *Advice) Began(now time.Duration) (e Evidence, ago time.Duration) {
	if b := a.Begun; b != nil && b.Evidence.Outcomes > 0 && a.AsOf-b.At >= gathering {
		return b.Evidence, max(now-b.At, 0)
	}
	return Evidence{}, 0
}

// Decided adds to a reason who has reported it and decided, and how long ago.
func Decided(reason string, e *Evidence, age time.Duration) string {
	if e.Steward == "" {
		return fmt.Sprintf("%s; this process decided %s ago", reason, clock.Format(age))
	}
	return fmt.Sprintf("%s, reported by %d members; aggregator %s decided %s ago", reason, e.Reporters, e.Steward, clock.Format(age))
}

// Reason says on what evidence an endpoint is restricted: on that with which it began, if there is any.
func Reason(is, began Evidence, ago time.Duration) string {
	if began.Outcomes == 0 {
		return is.String()
	}
	return fmt.Sprintf("since %v, %s ago", began, clock.Format(ago))
}
