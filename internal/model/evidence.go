package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Evidence holds the observations on which a decision about an endpoint is based. The counts cover
// a rolling window.
type Evidence struct {
	Steward   string        `json:"steward"`         // the aggregator that decided; "" for this process
	State     string        `json:"state"`           // closed, not-load (failures not caused by load) or dim (throttled)
	Reporters int           `json:"reporters"`       // members whose reports were received
	Failures  uint64        `json:"failures"`        // failed attempts
	Silent    uint64        `json:"silent,omitzero"` // unresponsive: the Failures that got no response in time
	Outcomes  uint64        `json:"outcomes"`        // completed attempts
	Window    time.Duration `json:"window"`          // length of the rolling window
	Latency   time.Duration `json:"latency"`         // mean latency of the successes
	Baseline  time.Duration `json:"baseline"`        // mean latency while the endpoint is healthy
	Demand    float64       `json:"demand"`          // first attempts offered per second, cluster-wide
}

// Stalled reports whether more than 90 % of the attempts failed, so that the attempts still being
// sent are in effect probes.
func (e *Evidence) Stalled() bool { return e.Outcomes > 0 && e.Failures*10 > e.Outcomes*9 }

// Strained reports whether the endpoint appears overloaded: its latency is more than 1.5 times the
// baseline.
func (e *Evidence) Strained() bool { return e.Baseline > 0 && 2*e.Latency > 3*e.Baseline }

// Late reports whether responses are slow or missing, as opposed to attempts failing fast.
func (e *Evidence) Late() bool { return e.Reporters > 0 && (e.Strained() || 2*e.Silent >= e.Failures) }

// String describes the observations, without their source.
func (e Evidence) String() string {
	s := fmt.Sprintf("%d of %d attempts failed", e.Failures, e.Outcomes)
	if e.Failures > 0 && e.Silent*10 >= e.Failures*9 {
		s = fmt.Sprintf("%d of %d attempts timed out", e.Failures, e.Outcomes)
	} else if e.Window > 0 {
		s += " within " + clock.Format(e.Window)
	}
	switch {
	case e.Strained() && e.Latency >= time.Millisecond: // a lower latency is not noticeable
		s += ", " + Speed{e.Latency, e.Baseline}.String()
	case e.State == "dim" && 10*e.Failures < e.Outcomes: // the counts alone would not explain a restriction
		s += ", and traffic is restored gradually"
	}
	return s
}
