package rootcause

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

// This file checks that each fault which was a root cause is afterwards exactly one incident.

const (
	maxDurationError = 5 * time.Second
	maxOutlasting    = 10 * time.Second
)

// wasShown reports whether a pod has had the right entry for a fault.
func (p *pod) wasShown(f *fault) bool {
	return slices.ContainsFunc(p.answers, func(a answer) bool {
		return slices.ContainsFunc(a.causes, func(c inspect.RootCause) bool { return p.w.describes(c, f) })
	})
}

// checkIncidents adds the checks of a member's history to passed.
func (w *world) checkIncidents(p *pod, passed map[check]bool) {
	if w.kind == rolling {
		passed[hasOneIncident] = !slices.ContainsFunc(p.incidents, func(r gossip.Incident) bool { return r.RootCause.Endpoint == "" })
		return
	}
	shown := filter(w.faults, p.wasShown)
	if len(shown) == 0 {
		return
	}
	passed[hasOneIncident] = len(p.incidents) == len(shown)
	passed[hasDuration] = true
	for _, f := range shown {
		i := slices.IndexFunc(p.incidents, func(r gossip.Incident) bool { return w.describes(r.RootCause, f) })
		if i < 0 {
			passed[hasOneIncident] = false
			passed[hasDuration] = false
			continue
		}
		lasted := p.incidents[i].Ended.Sub(p.incidents[i].Began)
		passed[hasDuration] = passed[hasDuration] && (lasted-(f.ends-f.begins)).Abs() <= maxDurationError
	}
	last, _ := p.answerAt(faultEnds + maxOutlasting)
	passed[endsSoon] = len(last.causes) == 0
}

// reportAgrees reports whether murmurctl lists as many incidents as the world has had faults with a root cause.
// applies is false if it has had none, or if some member has lost its cluster.
func (w *world) reportAgrees() (agrees, applies bool) {
	shown := filter(w.faults, func(f *fault) bool {
		return !f.isolated && slices.ContainsFunc(w.pods(), func(p *pod) bool { return p.wasShown(f) })
	})
	lines := filter(w.statements, func(s statement) bool { return s.view == inMurmurctl })
	return len(lines) == len(shown), len(shown) > 0 && len(lines) > 0 && w.kind != rolling
}

func (w *world) writeIncidents(to io.Writer, p *pod) {
	origin := *w.origin.Load()
	for _, r := range p.incidents {
		fmt.Fprintf(to, "Incident at %v from %v to %v, normal at %v, lowerBound=%v: %s [%s] %+v\n",
			p, r.Began.Sub(origin), r.Ended.Sub(origin), r.Recovered.Sub(origin), r.LowerBound, r.RootCause.Says, r.Summary, r.Callers)
	}
}
