package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Avoidance says that first attempts avoid an endpoint, because others that are equally near do much
// better. A few still go there, to find out when it has recovered. The zero Avoidance means that they
// do not avoid it.
type Avoidance struct {
	Share    float64       `json:"share"`             // of its first attempts that go to the others
	Fault    Fault         `json:"fault"`             // what is wrong with it
	Source   Source        `json:"source"`            // the cluster, or local if only this process avoids it
	Age      time.Duration `json:"age"`               // since when
	Evidence Evidence      `json:"evidence,omitzero"` // what that rests on, if the cluster has decided it
}

func (a Avoidance) String() string {
	if a.Share == 0 {
		if a.Fault != FaultNone {
			return fmt.Sprintf("first attempts do not avoid it any more, as they did for %s", clock.Format(a.Age))
		}
		return "first attempts do not avoid it"
	}
	who := "this process has found"
	if a.Source == SourceCluster {
		who = "the cluster has found"
	}
	if v := &a.Evidence; v.Steward != "" {
		who = fmt.Sprintf("steward %s has found by the reports of %d members", v.Steward, v.Reporters)
	}
	return fmt.Sprintf("%.0f %% of its first attempts have gone to other endpoints for %s, because %s that %s",
		100*a.Share, clock.Format(a.Age), who, a.Fault.sentence())
}

// Avoided returns whether, and why, the cluster has first attempts avoid the endpoint.
func (a *Advice) Avoided(now time.Duration) Avoidance {
	if a.Avoid == 0 {
		return Avoidance{}
	}
	is := Avoidance{Share: a.Avoid.Float(), Fault: a.Fault, Source: SourceCluster}
	if a.Avoiding != nil {
		is.Age, is.Evidence = max(now-a.AvoidedAt, 0), a.AvoidedOn
	}
	return is
}

// Both returns what comes of the decisions of the cluster and of this process. First attempts follow the
// one that avoids more. The cluster's says why, since other members see the same.
func Both(cluster, own Avoidance) Avoidance {
	if cluster.Share == 0 {
		return own
	}
	cluster.Share = max(cluster.Share, own.Share)
	return cluster
}

// Fault is what is wrong with an endpoint that first attempts avoid while its siblings do well.
type Fault uint8

// The faults.
const (
	FaultNone  Fault = iota
	FaultFails       // more of its attempts fail
	FaultHangs       // attempts pile up there without an answer
	FaultSlow        // its answers take several times as long

	LastFault Fault = iota - 1 // the last fault that this build knows
)

func (f Fault) String() string {
	if f > LastFault {
		return "unknown"
	}
	return [...]string{"none", "fails", "hangs", "slow"}[f]
}

func (f Fault) sentence() string {
	switch f {
	case FaultFails:
		return "its attempts fail and theirs do not"
	case FaultHangs:
		return "attempts pile up there without an answer"
	case FaultSlow:
		return "it takes several times as long as they do"
	case FaultNone:
	}
	return "it does much worse than they do"
}

// MarshalText returns the name of the fault.
func (f Fault) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText reads the name of a fault. It takes the faults of later releases as unknown.
func (f *Fault) UnmarshalText(text []byte) error {
	*f = named(text, LastFault, LastFault+1)
	return nil
}
