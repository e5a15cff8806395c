package rootcause

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

type verdict string

const (
	neutral verdict = "-"     // it reports a symptom, or says that the cause is elsewhere
	right   verdict = "right" // it names a culprit
	wrong   verdict = "WRONG" // it accuses a healthy service or pod
)

var (
	lookAt     = regexp.MustCompile(`look at ([\w.:-]*\w)(?: \(([\d.:]+)\))?`)
	accusation = regexp.MustCompile(`(\S+) (?:is|are|was|has been) (?:failing|unresponsive|overloaded|slow|degraded|throttling)`)
	elsewhere  = regexp.MustCompile(`because of a downstream|because its calls|its call to|because=|waits for`)

	// confessions has the words with which a caller says that the fault is its own.
	confessions = map[kind]string{flood: "spike", cut: "network path"}
)

// judge reads a statement as a person on call would. It depends on few words, so that the wording may change.
func (w *world) judge(s statement) verdict {
	if confesses(s) {
		return right
	}
	if all := lookAt.FindAllStringSubmatch(s.text, -1); all != nil {
		last := all[len(all)-1]
		return w.judgeAdvice(s.about, cmp.Or(last[2], last[1]))
	}
	for _, f := range w.faults {
		name := f.culprit.name
		if f.onePod {
			name = f.culprit.pods[0].ip
		}
		if strings.Contains(s.text, name) || s.about == name {
			return w.judgeAdvice(s.about, name)
		}
		if strings.Contains(s.text, f.culprit.name) {
			return neutral // It names the service of the bad pod.
		}
	}
	m := accusation.FindStringSubmatch(s.text)
	switch {
	case m == nil, elsewhere.MatchString(s.text):
		return neutral
	case w.podsNamed(m[1]) != nil:
		return w.judgeAdvice(s.about, m[1])
	}
	return w.judgeAdvice(s.about, s.about)
}

// confesses reports whether a statement comes from a caller that is at fault, and says so.
func confesses(s statement) bool {
	if s.by == nil || !s.by.guilty() {
		return false
	}
	words, isCaller := confessions[s.by.fault().symptom]
	return isCaller && strings.Contains(s.text, words)
}

// judgeAdvice judges the advice to look at the named service or pod, in a statement about a called service.
func (w *world) judgeAdvice(about, name string) verdict {
	pods := w.podsNamed(name)
	if pods == nil {
		return neutral
	}
	accused := pods[0].service
	aboutAnother := about != "" && about != accused.name
	switch {
	case accused.optional && aboutAnother:
		return wrong // No other service fails because of an optional dependency.
	case len(filter(pods, (*pod).guilty)) == len(pods):
		return right
	case slices.ContainsFunc(pods, (*pod).guilty), w.strained[accused]:
		return neutral
	}
	return wrong
}

// podsNamed returns the pods of a service, a program or an address.
func (w *world) podsNamed(name string) []*pod {
	host, _, _ := strings.Cut(name, ":")
	return w.hosts[host]
}
