package rootcause

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

// This file checks that each fault which was a root cause is afterwards exactly one incident.

const (
	maxDurationError = 5 * time.Second
	maxOutlasting    = 10 * time.Second
	// maxRounding is by how much a bound can be wrong, because members report whole seconds.
	maxRounding = 1500 * time.Millisecond
)

const shortLowerBound = "a bare lower bound under half of its duration"

// misjudgedDuration returns what is wrong with the duration that Lasted states for a fault, or "".
func (w *world) misjudgedDuration(r *inspect.Incident, f *fault) string {
	origin := *w.origin.Load()
	truth := f.ends - f.begins
	isNear := func(end time.Time) bool { return (end.Sub(r.Began) - truth).Abs() <= maxDurationError }
	least := r.Ended.Sub(r.Began)
	switch {
	case r.Cut && least > truth+maxRounding:
		return "a lower bound that is too long"
	case r.Cut && least < truth/2:
		return shortLowerBound
	case r.Cut:
		return ""
	case !isRange(r) && !isNear(r.Ended):
		return "a wrong duration"
	case !isRange(r), isNear(r.Ended) && isNear(r.Cleared):
		return ""
	case (r.Began.Sub(origin) - f.begins).Abs() > maxDurationError:
		return "a range with a wrong start"
	case r.Ended.Sub(origin) > f.ends+maxRounding, r.Cleared.Sub(origin) < f.ends-maxRounding:
		return "a range without its end"
	}
	return ""
}

func isRange(r *inspect.Incident) bool { return strings.Contains(r.Lasted(), " to ") }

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
		passed[hasDuration] = passed[hasDuration] && w.misjudgedDuration(&p.incidents[i], f) == ""
	}
	last, _ := p.answerAt(faultEnds + maxOutlasting)
	passed[endsSoon] = !slices.ContainsFunc(last.causes, func(c inspect.RootCause) bool { return !w.mayOutlast(p, c) })
}

// mayOutlast reports whether an entry is that of a replica which was cut off, and its record has a range with the
// true end. Its callers avoid the replica, so it makes no calls that could show its recovery any sooner.
func (w *world) mayOutlast(p *pod, c inspect.RootCause) bool {
	f := w.faultOf(c)
	return f != nil && f.symptom == cut && slices.ContainsFunc(p.incidents, func(r gossip.Incident) bool {
		return w.describes(r.RootCause, f) && isRange(&r) && w.misjudgedDuration(&r, f) == ""
	})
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
		fmt.Fprintf(to, "Incident at %v from %v to %v, lasted %s: %s [%s] %+v\n",
			p, r.Began.Sub(origin), r.Ended.Sub(origin), r.Lasted(), r.RootCause.Says, r.Summary, r.Callers)
	}
}
