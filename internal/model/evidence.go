package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Evidence says what a verdict rests on.
type Evidence struct {
	Steward   string        `json:"steward"`         // who decided; "" for this member
	State     string        `json:"state"`           // closed, not-load or dim
	Reporters int           `json:"reporters"`       // members whose reports were heard
	Failures  uint64        `json:"failures"`        // failed attempts in the window
	Silent    uint64        `json:"silent,omitzero"` // of Failures, those that got no answer in time
	Outcomes  uint64        `json:"outcomes"`        // attempts that ended in the window
	Window    time.Duration `json:"window"`          // the span that Failures and Outcomes cover
	Latency   time.Duration `json:"latency"`         // mean latency of the successes in the window
	Baseline  time.Duration `json:"baseline"`        // the healthy mean latency (L0)
	Demand    float64       `json:"demand"`          // first tries wanted per second, cluster-wide
}

// Stalled reports whether hardly any attempt has succeeded, so that what is sent are probes.
func (e *Evidence) Stalled() bool { return e.Outcomes > 0 && e.Failures*10 > e.Outcomes*9 }

// Strained reports whether successes take clearly longer than usual.
func (e *Evidence) Strained() bool { return e.Baseline > 0 && 2*e.Latency > 3*e.Baseline }

// Late reports whether answers are late or missing, rather than that attempts fail at once.
func (e *Evidence) Late() bool { return e.Reporters > 0 && (e.Strained() || 2*e.Silent >= e.Failures) }

// String says what has been seen, but not by whom.
func (e Evidence) String() string {
	s := fmt.Sprintf("%d of %d attempts failed", e.Failures, e.Outcomes)
	if e.Failures > 0 && e.Silent*10 >= e.Failures*9 {
		s = fmt.Sprintf("%d of %d attempts timed out", e.Failures, e.Outcomes)
	} else if e.Window > 0 {
		s += " within " + clock.Format(e.Window)
	}
	switch {
	case e.Strained() && e.Latency >= time.Millisecond: // nobody would notice less
		s += ", " + Speed{e.Latency, e.Baseline}.String()
	case e.State == "dim" && 10*e.Failures < e.Outcomes: // otherwise nothing here would explain a restriction
		s += ", and traffic is restored gradually"
	}
	return s
}
