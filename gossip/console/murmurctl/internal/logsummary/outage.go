package logsummary

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Outage is the merged log lines of all replicas about one period in which a service was degraded.
type Outage struct {
	Service     string
	Began, last time.Time
	wordings    map[sentence]int
	begun, over sum
}

type sentence struct{ condition, why string }

// precision is 1 if the sentence points to a dependency, a pod or a flood, and otherwise 0.
func (s sentence) precision() int {
	flood := model.Culprit{Kind: model.CulpritFlood}
	if strings.Contains(s.why, ": look at ") || s.why == model.CulpritClause("", &flood) {
		return 1
	}
	return 0
}

// sum adds up the calls of several lines.
type sum struct {
	lines                  int
	failed, calls, refused uint64
	waited                 uint64
}

func (s *sum) add(l *Line) {
	s.lines++
	s.failed += l.Failed
	s.calls += l.Calls
	s.refused += l.Refused
	s.waited += l.Waited
}

// mergeGap is the largest gap between lines of different replicas that belong to the same outage.
const mergeGap = 10 * time.Second

// Merge merges the lines of each service whose times overlap. It returns the newest outage first.
func Merge(all []Line) (outages []*Outage) {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b Line) int { return cmp.Or(cmp.Compare(a.Service, b.Service), a.Began.Compare(b.Began)) })
	var t *Outage
	for _, l := range all {
		if t == nil || t.Service != l.Service || l.Began.Sub(t.last) > mergeGap {
			t = &Outage{Service: l.Service, Began: l.Began, last: l.Began, wordings: map[sentence]int{}}
			outages = append(outages, t)
		}
		if l.Ended.IsZero() {
			t.wordings[sentence{l.Condition, l.Why}]++
			t.begun.add(&l)
			continue
		}
		t.over.add(&l)
		if l.Ended.After(t.last) {
			t.last = l.Ended
		}
	}
	slices.SortStableFunc(outages, func(a, b *Outage) int { return b.Began.Compare(a.Began) })
	return outages
}

// When formats the start of the outage.
func (t *Outage) When() string {
	if t.Began.Year() == 0 {
		return t.Began.Format(time.TimeOnly)
	}
	return t.Began.Format(time.DateTime)
}

// String describes the outage in the wording that most replicas logged. It prefers a wording that
// points to a culprit.
func (t *Outage) String() string {
	wordings := slices.SortedFunc(maps.Keys(t.wordings), func(a, b sentence) int {
		return cmp.Or(cmp.Compare(b.precision(), a.precision()), cmp.Compare(t.wordings[b], t.wordings[a]), cmp.Compare(a.condition+a.why, b.condition+b.why))
	})
	is := sentence{condition: "was degraded"} // the log does not go back to the beginning
	if len(wordings) > 0 {
		is = wordings[0]
	}
	lasts := " for " + clock.Format(t.last.Sub(t.Began))
	calls := t.over
	whose := ""
	switch {
	case calls.lines == 0: // it is not over
		lasts = " since " + t.Began.Format(time.TimeOnly)
		calls = t.begun
	case calls.lines > 1:
		whose = fmt.Sprintf(" of %d replicas", calls.lines)
	}
	if state, ok := strings.CutPrefix(is.condition, "has been "); ok && t.over.lines > 0 {
		is.condition = "was " + state
	}
	statement := t.Service + " " + is.condition + lasts
	if is.condition == callsAffected {
		statement = "calls to " + t.Service + " have been affected" + lasts
	}
	cost := fmt.Sprintf("%d of %d calls%s failed", calls.failed, calls.calls, whose)
	switch {
	case calls.failed == 0:
		cost = "No call failed"
	case calls.refused > 0:
		cost += fmt.Sprintf(", %d of them not sent", calls.refused)
	}
	if calls.waited > 0 {
		cost += fmt.Sprintf("; %d calls had to wait in the queue", calls.waited)
	}
	return textutil.Printable(statement + is.why + ". " + cost)
}
