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
)

// Trouble is what all replicas together have said of a service.
type Trouble struct {
	Service     string
	Began, last time.Time
	said        map[sentence]int
	begun, over sum
}

type sentence struct{ does, why string }

// sum adds up the calls of several lines.
type sum struct {
	lines                  int
	failed, calls, refused uint64
	waited                 uint64
}

func (s *sum) add(l *Line) {
	s.lines, s.failed, s.calls, s.refused = s.lines+1, s.failed+l.Failed, s.calls+l.Calls, s.refused+l.Refused
	s.waited += l.Waited
}

// apart is how far the times may be apart at which replicas notice the same.
const apart = 10 * time.Second

// Merge sums up lines whose times overlap. The trouble that began last comes first.
func Merge(all []Line) (troubles []*Trouble) {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b Line) int { return cmp.Or(cmp.Compare(a.Service, b.Service), a.Began.Compare(b.Began)) })
	var t *Trouble
	for _, l := range all {
		if t == nil || t.Service != l.Service || l.Began.Sub(t.last) > apart {
			t = &Trouble{Service: l.Service, Began: l.Began, last: l.Began, said: map[sentence]int{}}
			troubles = append(troubles, t)
		}
		if l.Ended.IsZero() {
			t.said[sentence{l.Does, l.Why}]++
			t.begun.add(&l)
			continue
		}
		t.over.add(&l)
		if l.Ended.After(t.last) {
			t.last = l.Ended
		}
	}
	slices.SortStableFunc(troubles, func(a, b *Trouble) int { return b.Began.Compare(a.Began) })
	return troubles
}

// When says when it began.
func (t *Trouble) When() string {
	if t.Began.Year() == 0 {
		return t.Began.Format(time.TimeOnly)
	}
	return t.Began.Format(time.DateTime)
}

// String says what was wrong, in the words that most replicas had for it. Those that know where to look come first.
func (t *Trouble) String() string {
	known := func(s sentence) int { return min(strings.Index(s.why, ": look at "), 0) }
	says := slices.SortedFunc(maps.Keys(t.said), func(a, b sentence) int {
		return cmp.Or(cmp.Compare(known(b), known(a)), cmp.Compare(t.said[b], t.said[a]), cmp.Compare(a.does+a.why, b.does+b.why))
	})
	is := sentence{does: "was degraded"} // the log does not go back to the beginning
	if len(says) > 0 {
		is = says[0]
	}
	lasts, calls, whose := " for "+clock.Format(t.last.Sub(t.Began)), t.over, ""
	switch {
	case calls.lines == 0: // it is not over
		lasts, calls = " since "+t.Began.Format(time.TimeOnly), t.begun
	case calls.lines > 1:
		whose = fmt.Sprintf(" of %d replicas", calls.lines)
	}
	if state, ok := strings.CutPrefix(is.does, "has been "); ok && t.over.lines > 0 {
		is.does = "was " + state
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
	return textutil.Printable(t.Service + " " + is.does + lasts + is.why + ". " + cost)
}
