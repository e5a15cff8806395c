package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Avoidance describes the ejection of an endpoint by outlier detection: first attempts go to its
// siblings (the endpoints that are equally near), because those perform much better. A few attempts
// are still sent to the endpoint, to detect its recovery. The zero Avoidance means that the
// endpoint is not ejected.
type Avoidance struct {
	Share    float64          `json:"share"`             // fraction of its first attempts sent to siblings
	Fault    inspect.Fault    `json:"fault"`             // why it is ejected
	Source   inspect.Source   `json:"source"`            // the cluster, or local if only this process ejects it
	Age      time.Duration    `json:"age"`               // time since the ejection
	Evidence inspect.Evidence `json:"evidence,omitzero"` // set if the cluster decided the ejection
}

// String describes the ejection in one sentence.
func (a Avoidance) String() string {
	if a.Share == 0 {
		if a.Fault != inspect.FaultNone {
			return fmt.Sprintf("no longer ejected, after %s", inspect.FormatDuration(a.Age))
		}
		return "not ejected"
	}
	who := "this process has found"
	if a.Source == inspect.SourceCluster {
		who = "the cluster has found"
	}
	if v := &a.Evidence; v.Aggregator != "" {
		who = fmt.Sprintf("aggregator %s has found from the reports of %d members", v.Aggregator, v.Reporters)
	}
	return fmt.Sprintf("ejected: %.0f %% of its first attempts have gone to other endpoints for %s, because %s that %s",
		100*a.Share, inspect.FormatDuration(a.Age), who, describeFault(a.Fault))
}

// Ejected describes the cluster's ejection of the endpoint. It returns the zero Avoidance if there
// is none.
func (a *Advice) Ejected(now time.Duration) Avoidance {
	if a.Eject == 0 {
		return Avoidance{}
	}
	is := Avoidance{Share: a.Eject.Float(), Fault: a.Fault, Source: inspect.SourceCluster}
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

// LastFault is the last fault that this build knows.
const LastFault = inspect.FaultSlow

func describeFault(f inspect.Fault) string {
	switch f {
	case inspect.FaultFails:
		return "its error rate is higher than theirs"
	case inspect.FaultHangs:
		return "it is unresponsive"
	case inspect.FaultSlow:
		return "its latency is several times theirs"
	case inspect.FaultNone:
	}
	return "it performs much worse than they do"
}
