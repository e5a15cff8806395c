package inspect

import (
	"fmt"
	"time"
)

// Evidence holds the observations on which a decision about an endpoint is based. The counts cover
// a rolling window.
type Evidence struct {
	Aggregator string        `json:"steward"`         // the aggregator that decided; "" for this process
	State      string        `json:"state"`           // closed, not-load (failures not caused by load) or dim (throttled)
	Reporters  int           `json:"reporters"`       // members whose reports were received
	Failures   uint64        `json:"failures"`        // failed attempts
	TimedOut   uint64        `json:"silent,omitzero"` // unresponsive: the Failures that got no response in time
	Outcomes   uint64        `json:"outcomes"`        // completed attempts
	Window     time.Duration `json:"window"`          // length of the rolling window
	Latency    time.Duration `json:"latency"`         // mean latency of the successes
	Baseline   time.Duration `json:"baseline"`        // mean latency while the endpoint is healthy
	Demand     float64       `json:"demand"`          // first attempts offered per second, cluster-wide
}

// Stalled reports whether more than 90 % of the attempts failed, so that the attempts still being
// sent are in effect probes.
func (e *Evidence) Stalled() bool { return e.Outcomes > 0 && e.Failures*10 > e.Outcomes*9 }

// Strained reports whether the endpoint appears overloaded: its latency is more than 1.5 times the
// baseline.
func (e *Evidence) Strained() bool { return e.Baseline > 0 && 2*e.Latency > 3*e.Baseline }

// Late reports whether responses are slow or missing, as opposed to attempts failing fast.
func (e *Evidence) Late() bool {
	return e.Reporters > 0 && (e.Strained() || 2*e.TimedOut >= e.Failures)
}

// String describes the observations, without their source.
func (e Evidence) String() string {
	s := fmt.Sprintf("%d of %d attempts failed", e.Failures, e.Outcomes)
	if e.Failures > 0 && e.TimedOut*10 >= e.Failures*9 {
		s = fmt.Sprintf("%d of %d attempts timed out", e.Failures, e.Outcomes)
	} else if e.Window > 0 {
		s += " within " + FormatDuration(e.Window)
	}
	switch {
	case e.Strained() && e.Latency >= time.Millisecond: // a lower latency is not noticeable
		s += fmt.Sprintf(", successes take %s, usually %s", FormatDuration(e.Latency), FormatDuration(e.Baseline))
	case e.State == "dim" && 10*e.Failures < e.Outcomes: // the counts alone would not explain a restriction
		s += ", and traffic is restored gradually"
	}
	return s
}

// Source identifies who made a decision: this process, the cluster or an operator.
type Source uint8

// The sources of a decision, from the lowest to the highest authority.
const (
	SourceLocal    Source = iota // this member, on its own evidence
	SourceCluster                // the aggregators, on pooled evidence
	SourceOperator               // an operator, with a signed override
)

// String returns the name of the source: local, cluster or operator.
func (s Source) String() string {
	switch s {
	case SourceLocal:
		return "local"
	case SourceCluster:
		return "cluster"
	case SourceOperator:
		return "operator"
	}
	return "unknown"
}

// MarshalText encodes the source as its name.
func (s Source) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText decodes the name of a source. A source added by a later release is decoded as
// SourceCluster, because the decision was not a local one.
func (s *Source) UnmarshalText(b []byte) error {
	*s = named(b, SourceOperator, SourceCluster)
	return nil
}
