package rootcause

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// This file checks the Health of each member.

// A check is one thing that is expected of a member. Those up to hasOwnPath apply at askAt.
type check string

const (
	saysCulprit  check = "sentence" // a sentence names a culprit, and none accuses something healthy
	hasCulprits  check = "culprit"  // each fault that requests reach has an entry of the right kind and culprit
	hasNoOther   check = "no other" // there is no further entry
	hasSince     check = "since"    // the entries of the faults say when those began
	hasAffected  check = "affected" // they list the right programs
	hasOwnPath   check = "own path" // OwnPaths has entries at the member that is cut off, and only there
	learnsSoon   check = "joined"   // a latecomer has the culprits within maxLearningTime
	forgetsFault check = "cleared"  // there is no outdated entry at worldEnds

	endsSoon       check = "ends"     // there is no entry maxOutlasting after the fault; but see mayOutlast
	hasOneIncident check = "incident" // each fault that had an entry has one incident with its culprit, and there is no other
	hasDuration    check = "duration" // that has the duration of the fault, or a range or a useful lower bound for it
	inReport       check = "report"   // murmurctl lists those incidents for the records of all members; this counts worlds
)

var checks = []check{saysCulprit, hasCulprits, hasNoOther, hasSince, hasAffected, hasOwnPath, learnsSoon, forgetsFault, endsSoon, hasOneIncident, hasDuration, inReport}

const (
	maxLearningTime = 5 * time.Second

	// Since may be early because it is rounded, and late because a queue takes time to fill.
	maxSinceEarly = 2 * time.Second
	maxSinceLate  = 10 * time.Second

	// minRecentCalls is how many calls in recentPeriod must reach a fault, or fail, for that to be noticed.
	minRecentCalls = 10
)

// An answer is the Health of a member at one time.
type answer struct {
	at       time.Duration
	causes   []inspect.RootCause
	ownPaths []string
}

func (p *pod) ask(at time.Duration) {
	h := diagnostics.Of(p.member).Health()
	p.answers = append(p.answers, answer{at, h.RootCauses, h.OwnPaths})
	for _, c := range h.RootCauses {
		p.says(inRoots, c.Service, c.Says)
	}
}

func (p *pod) answerAt(at time.Duration) (_ answer, asked bool) {
	i := slices.IndexFunc(p.answers, func(a answer) bool { return a.at == at })
	if i < 0 {
		return answer{}, false
	}
	return p.answers[i], true
}

// isOutdated reports whether an entry should be gone after the recovery. That of a faulty pod may stay,
// because an ejected pod can go without a probe for half a minute. So may that of a pod that was cut off:
// while it is ejected, it makes no calls that would show its recovery.
func (w *world) isOutdated(c inspect.RootCause) bool {
	harmlessPod := c.Kind == inspect.CulpritEndpoint && len(c.Affected) == 0
	mayStay := harmlessPod || c.Kind == inspect.CulpritNetworkPath
	return !mayStay || w.judge(statement{text: c.Says}) != right
}

// checkMember returns the result of each check that applies to a pod.
func (w *world) checkMember(p *pod) map[check]bool {
	passed := map[check]bool{}
	if last, asked := p.answerAt(worldEnds); asked {
		passed[forgetsFault] = !slices.ContainsFunc(last.causes, w.isOutdated)
	}
	a, asked := p.answerAt(askAt)
	if !asked {
		return passed
	}
	if p.guilty() && p.fault().isolated {
		return passed // Without its cluster, it cannot tell that other replicas succeed.
	}
	w.checkIncidents(p, passed)
	if w.kind == rolling {
		passed[hasNoOther] = !slices.ContainsFunc(p.answers, accusesMoreThanAPod)
		return passed
	}
	if slices.ContainsFunc(w.faults, (*fault).isVisible) {
		passed[saysCulprit] = w.saysCulprit(a)
		passed[hasCulprits] = w.hasCulprits(a)
	}
	passed[hasNoOther] = w.hasNoOther(a)
	if found := filter(a.causes, func(c inspect.RootCause) bool { return w.faultOf(c) != nil }); len(found) > 0 {
		passed[hasSince] = w.hasSince(found)
		passed[hasAffected] = w.hasAffected(found)
	}
	if w.kind == cut {
		passed[hasOwnPath] = (len(a.ownPaths) > 0) == p.guilty()
	}
	if p.isLatecomer() {
		passed[learnsSoon] = slices.ContainsFunc(p.answers, func(a answer) bool { return a.at <= joinAt+maxLearningTime && w.hasCulprits(a) })
	}
	return passed
}

func accusesMoreThanAPod(a answer) bool {
	return slices.ContainsFunc(a.causes, func(c inspect.RootCause) bool { return c.Kind != inspect.CulpritEndpoint })
}

// isVisible reports whether the cluster hears from the culprit or from a caller of it.
func (f *fault) isVisible() bool { return f.culprit.tier > 0 || !f.isolated }

// mustBeKnown reports whether the cluster has the evidence for a fault.
func (w *world) mustBeKnown(f *fault) bool {
	mayKeepRequestsAway := func(other *fault) bool { return other != f && !other.culprit.optional }
	if slices.ContainsFunc(w.faults, mayKeepRequestsAway) {
		return w.reached[f.culprit] >= minRecentCalls
	}
	return f.isVisible()
}

// faultOf returns the fault whose kind and culprit an entry has, or nil.
func (w *world) faultOf(c inspect.RootCause) *fault {
	for _, f := range w.faults {
		if w.describes(c, f) {
			return f
		}
	}
	return nil
}

func (w *world) describes(c inspect.RootCause, f *fault) bool {
	first := f.culprit.pods[0]
	if f.onePod {
		first = f.culprit.pods[f.pod]
	}
	namesMember := c.Program == w.program(f.culprit) && c.Addr == first.ip+gossipPort
	switch {
	case f.symptom == flood:
		return c.Kind == inspect.CulpritFlood && namesMember && c.Service == f.culprit.calls[0].to.name
	case f.symptom == cut && !f.isolated:
		return c.Kind == inspect.CulpritNetworkPath && namesMember
	case f.onePod:
		return c.Kind == inspect.CulpritEndpoint && c.Service == f.culprit.name && c.Endpoint == first.addr()
	}
	return c.Kind == inspect.CulpritService && c.Service == f.culprit.name
}

func (w *world) saysCulprit(a answer) bool {
	var verdicts []verdict
	for _, c := range a.causes {
		verdicts = append(verdicts, w.judge(statement{text: c.Says}))
	}
	return slices.Contains(verdicts, right) && !slices.Contains(verdicts, wrong)
}

func (w *world) hasCulprits(a answer) bool {
	for _, f := range filter(w.faults, w.mustBeKnown) {
		if !slices.ContainsFunc(a.causes, func(c inspect.RootCause) bool { return w.describes(c, f) }) {
			return false
		}
	}
	return slices.ContainsFunc(a.causes, func(c inspect.RootCause) bool { return w.faultOf(c) != nil })
}

func (w *world) hasNoOther(a answer) bool {
	seen := map[*fault]bool{}
	for _, c := range a.causes {
		f := w.faultOf(c)
		if f == nil || seen[f] {
			return false
		}
		seen[f] = true
	}
	return true
}

func (w *world) hasSince(found []inspect.RootCause) bool {
	for _, c := range found {
		delay := c.Since.Sub(*w.origin.Load()) - w.faultOf(c).begins
		if delay < -maxSinceEarly || delay > maxSinceLate {
			return false
		}
	}
	return true
}

// hasAffected reports whether an optional dependency affects exactly its callers, and another fault the
// entry service if the requests of that fail.
func (w *world) hasAffected(found []inspect.RootCause) bool {
	var affected []string
	hasRequired := false
	for _, c := range found {
		culprit := w.faultOf(c).culprit
		if !culprit.optional {
			hasRequired = true
			affected = append(affected, c.Affected...)
		} else if !slices.Equal(c.Affected, w.callersOf(culprit)) {
			return false
		}
	}
	entryFails := w.recent.failed >= max(minRecentCalls, w.recent.all/5)
	if hasRequired && entryFails {
		return slices.Contains(affected, w.program(w.entry))
	}
	return true
}

// callersOf returns the sorted programs that call a service.
func (w *world) callersOf(called *service) (programs []string) {
	for _, s := range w.where(func(s *service) bool { return s.callsDirectly(called) }) {
		programs = append(programs, w.program(s))
	}
	slices.Sort(programs)
	return programs
}
