//go:build linux

package main

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
)

// This file compares what the members have said with the known culprit.

// A grade says how close a suspect is to the culprit.
type grade int

const (
	healthy   grade = iota
	imprecise       // the service of the faulty pod, a pod of the faulty service, or the flooded service
	exact
)

// grade judges the name of a service, a pod or a program.
func (s scenario) grade(suspect string) grade {
	suspectService, _, _ := strings.Cut(suspect, "-")
	culpritService, _, _ := strings.Cut(s.culprit, "-")
	switch {
	case suspect == s.culprit:
		return exact
	case suspect == culpritService, suspectService == s.culprit:
		return imprecise
	case s.job != noJob && suspectService == leaf.String():
		return imprecise
	}
	return healthy
}

// podAt returns the name of the pod with an address, or else the given service.
func (r *record) podAt(addr, service string) string {
	for _, m := range r.members {
		if addr != "" && (addr == m.Addr || addr == m.GossipAddr) {
			return m.name
		}
	}
	return service
}

// suspectOfCause returns what a root cause accuses, or "" if it points to a quota or an unknown dependency.
func (r *record) suspectOfCause(c *inspect.RootCause) string {
	switch c.Kind {
	case inspect.CulpritDependency, inspect.CulpritQuota:
		return ""
	case inspect.CulpritFlood, inspect.CulpritNetworkPath:
		return r.podAt(c.Addr, c.LookAt)
	case inspect.CulpritService, inspect.CulpritEndpoint:
	}
	return r.podAt(c.Endpoint, c.Service)
}

// suspectOfStatus returns what a member's status accuses, or "" if that is nothing.
func (r *record) suspectOfStatus(m *member, st *failover.Status) string {
	switch st.Culprit.Kind {
	case inspect.CulpritDependency:
		return st.Culprit.Dependency()
	case inspect.CulpritFlood, inspect.CulpritNetworkPath:
		return m.name
	case inspect.CulpritService, inspect.CulpritEndpoint:
		return r.podAt(st.Culprit.Endpoint, st.Service)
	case inspect.CulpritQuota:
	}
	return ""
}

var (
	loggedCulprit = regexp.MustCompile(`has been .* since .*look at (?:\S+ \()?([\w.:-]*\w)`)
	loggedService = regexp.MustCompile(`(\w+) has been .* since .*no downstream cause is known`)
)

// suspectOfLine returns what a line of a log accuses, or "" if that is nothing.
func (r *record) suspectOfLine(line string) string {
	if found := loggedService.FindStringSubmatch(line); found != nil {
		return found[1]
	}
	if found := loggedCulprit.FindStringSubmatch(line); found != nil {
		return r.podAt(found[1], found[1])
	}
	return ""
}

// suspects returns what the root causes of a sample accuse with the given grade.
func (r *record) suspects(s *sample, g grade) (names []string) {
	for i := range s.RootCauses {
		if name := r.suspectOfCause(&s.RootCauses[i]); name != "" && r.grade(name) == g {
			names = append(names, name)
		}
	}
	return names
}

// A score sums up a record.
type score struct {
	first, last time.Time // when a member has first named the culprit, and last had any root cause

	// These are about the middle of the fault.
	responding, naming int
	sentences          map[string]int // of all root causes, with the number of members that have each

	// durations has that of the incident at each member that has exactly one in the end, with the culprit.
	durations []time.Duration

	accusers       int            // members that have accused something healthy at any time
	mostAccusing   int            // the most samples in which one member has
	accused        map[string]int // with the number of accusers
	statuses, logs map[string]int // what the frontends have accused first
}

func (r *record) score() score {
	sc := score{sentences: map[string]int{}, accused: map[string]int{}, statuses: map[string]int{}, logs: map[string]int{}}
	for _, m := range r.members {
		r.scoreTimes(&sc, m)
		r.scoreMiddle(&sc, m)
		r.scoreAccusations(&sc, m)
		r.scoreIncidents(&sc, m)
		if m.program == frontend.String() {
			sc.statuses[r.firstInStatus(m)]++
			sc.logs[r.firstInLog(m)]++
		}
	}
	delete(sc.statuses, "")
	delete(sc.logs, "")
	return sc
}

func (r *record) scoreTimes(sc *score, m *member) {
	for i := range m.samples {
		s := &m.samples[i]
		if len(s.RootCauses) > 0 && s.at.After(sc.last) {
			sc.last = s.at
		}
		if s.at.Before(r.began) || r.suspects(s, exact) == nil {
			continue
		}
		if sc.first.IsZero() || s.at.Before(sc.first) {
			sc.first = s.at
		}
	}
}

func (r *record) scoreIncidents(sc *score, m *member) {
	if len(m.samples) == 0 {
		return
	}
	all := m.samples[len(m.samples)-1].Incidents
	if len(all) == 1 && all[0].RootCause.Kind != "" && r.grade(r.suspectOfCause(&all[0].RootCause)) == exact {
		sc.durations = append(sc.durations, all[0].Ended.Sub(all[0].Began))
	}
}

func (r *record) scoreMiddle(sc *score, m *member) {
	midpoint := r.began.Add(r.length / 2)
	i := slices.IndexFunc(m.samples, func(s sample) bool { return !s.at.Before(midpoint) })
	if i < 0 || m.samples[i].at.Sub(midpoint) > 2*askInterval {
		return // The member is frozen.
	}
	sc.responding++
	if r.suspects(&m.samples[i], exact) != nil {
		sc.naming++
	}
	var says []string
	for _, c := range m.samples[i].RootCauses {
		says = append(says, c.Says)
	}
	if says != nil {
		sc.sentences[strings.Join(says, "<br>")]++
	}
}

func (r *record) scoreAccusations(sc *score, m *member) {
	accusing := 0
	var accused []string
	for i := range m.samples {
		if names := r.suspects(&m.samples[i], healthy); names != nil {
			accusing++
			accused = append(accused, names...)
		}
	}
	if accusing == 0 {
		return
	}
	sc.accusers++
	sc.mostAccusing = max(sc.mostAccusing, accusing)
	slices.Sort(accused)
	for _, name := range slices.Compact(accused) {
		sc.accused[name]++
	}
}

func (r *record) firstInStatus(m *member) string {
	for _, s := range m.samples {
		for i := range s.Statuses {
			if name := r.suspectOfStatus(m, &s.Statuses[i]); name != "" {
				return name
			}
		}
	}
	return ""
}

func (r *record) firstInLog(m *member) string {
	for _, line := range r.logs[m.name] {
		if name := r.suspectOfLine(line); name != "" {
			return name
		}
	}
	return ""
}
