package rootcause

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

var figures = regexp.MustCompile(`\b\d+(\.\d+)?( |m?s\b|%)`)

// transcript describes a world that has been scored: its plan, its statements with their verdicts, and
// the answers of its members. It leaves out what repeats an earlier line but for its figures.
func (w *world) transcript() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v\n%d of %d requests have failed\n", w.plan, w.requests.failed, w.requests.all)
	for _, s := range w.where(func(s *service) bool { return w.strained[s] }) {
		fmt.Fprintf(&b, "requests have queued at %s\n", s.name)
	}
	for _, f := range w.faults {
		fmt.Fprintf(&b, "%s got %d calls in the %v before %v\n", f.culprit.name, w.reached[f.culprit], recentPeriod, askAt)
	}
	w.writeStatements(&b)
	for _, p := range w.pods() {
		w.writeAnswers(&b, p)
		w.writeIncidents(&b, p)
	}
	return b.String()
}

func (w *world) writeStatements(to io.Writer) {
	previous := map[statement]string{}
	for _, s := range w.statements {
		if s.view == inRoots {
			continue // The answers show these with their fields.
		}
		shape := figures.ReplaceAllString(s.text, "")
		key := statement{view: s.view, by: s.by, about: s.about}
		if s.view.isPerRequest() || s.by == nil {
			key = statement{view: s.view, about: s.about, text: shape}
		}
		if previous[key] == shape {
			continue
		}
		previous[key] = shape
		fmt.Fprintf(to, "%5.1f %-9s %-5s %v -> %s: %s\n", s.at.Seconds(), s.view, w.judge(s), s.by, s.about, s.text)
	}
}

func (w *world) writeAnswers(to io.Writer, p *pod) {
	previous := ""
	for _, a := range p.answers {
		text := w.describeAnswer(a)
		shape := figures.ReplaceAllString(text, "")
		if shape != previous || a.at == askAt {
			fmt.Fprintf(to, "%5.1f Health of %v:%s\n", a.at.Seconds(), p, text)
		}
		previous = shape
	}
	results := w.checkMember(p)
	for _, c := range checks {
		if passed, applies := results[c]; applies && !passed {
			fmt.Fprintf(to, "%v FAILS the check %q\n", p, c)
		}
	}
}

func (w *world) describeAnswer(a answer) (text string) {
	if len(a.ownPaths) > 0 {
		text = fmt.Sprintf(" own paths %v", a.ownPaths)
	}
	for _, c := range a.causes {
		found := wrong
		if w.faultOf(c) != nil {
			found = right
		}
		text += fmt.Sprintf("\n        %s kind=%s since=%v: %s", found, c.Kind, c.Since.Sub(*w.origin.Load()), c.Says)
	}
	return text
}

func (p *pod) String() string {
	if p == nil {
		return "fleet"
	}
	return p.name + "@" + p.ip
}
