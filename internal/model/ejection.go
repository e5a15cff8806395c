package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Avoidance describes the ejection of an endpoint by outlier detection: first attempts go to its
// siblings (the endpoints that are equally near), because those perform much better. A few attempts
// are still sent to the endpoint, to detect its recovery. The zero Avoidance means that the
// endpoint is not ejected.
type Avoidance struct {
	Share    float64       `json:"share"`             // fraction of its first attempts sent to siblings
	Fault    Fault         `json:"fault"`             // why it is ejected
	Source   Source        `json:"source"`            // the cluster, or local if only this process ejects it
	Age      time.Duration `json:"age"`               // time since the ejection
	Evidence Evidence      `json:"evidence,omitzero"` // set if the cluster decided the ejection
}

// String describes the ejection in one sentence.
func (a Avoidance) String() string {
	if a.Share == 0 {
		if a.Fault != FaultNone {
			return fmt.Sprintf("no longer ejected, after %s", clock.Format(a.Age))
		}
		return "not ejected"
	}
	who := "this process has found"
	if a.Source == SourceCluster {
		who = "the cluster has found"
	}
	if v := &a.Evidence; v.Steward != "" {
		who = fmt.Sprintf("aggregator %s has found from the reports of %d members", v.Steward, v.Reporters)
	}
	return fmt.Sprintf("ejected: %.0f %% of its first attempts have gone to other endpoints for %s, because %s that %s",
		100*a.Share, clock.Format(a.Age), who, a.Fault.sentence())
}

// Ejected describes the cluster's ejection of the endpoint. It returns the zero Avoidance if there
// is none.
func (a *Advice) Ejected(now time.Duration) Avoidance {
	if a.Eject == 0 {
		return Avoidance{}
	}
	is := Avoidance{Share: a.Eject.Float(), Fault: a.Fault, Source: SourceCluster}
	if a.Ejection != nil {
		is.Age, is.Evidence = max(now-a.EjectedAt, 0), a.EjectedOn
	}
	return is
}

// CombineEjections merges the cluster's ejection of an endpoint with the local one. The larger
// share applies. The cluster's explanation is preferred, because it is the same on all members.
func CombineEjections(cluster, own Avoidance) Avoidance {
	if cluster.Share == 0 {
		return own
	}
	cluster.Share = max(cluster.Share, own.Share)
	return cluster
}

// Fault is the reason why outlier detection has ejected an endpoint.
type Fault uint8

// The faults.
const (
	FaultNone  Fault = iota
	FaultFails       // its error rate is higher than its siblings'
	FaultHangs       // it is unresponsive: in-flight attempts accumulate
	FaultSlow        // its latency is several times that of its siblings

	LastFault Fault = iota - 1 // the last fault that this build knows
)

// String returns the name of the fault: none, fails, hangs or slow.
func (f Fault) String() string {
	if f > LastFault {
		return "unknown"
	}
	return [...]string{"none", "fails", "hangs", "slow"}[f]
}

func (f Fault) sentence() string {
	switch f {
	case FaultFails:
		return "its error rate is higher than theirs"
	case FaultHangs:
		return "it is unresponsive"
	case FaultSlow:
		return "its latency is several times theirs"
	case FaultNone:
	}
	return "it performs much worse than they do"
}

// MarshalText encodes the fault as its name.
func (f Fault) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText decodes the name of a fault. A fault added by a later release is decoded as a value
// whose name is "unknown".
func (f *Fault) UnmarshalText(text []byte) error {
	*f = named(text, LastFault, LastFault+1)
	return nil
}
