package gossip

import (
	"slices"
	"sync"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// eventLog records the notifications of all processes in a single sequence.
type eventLog struct {
	mu      sync.Mutex
	lines   []line
	decided map[int]int                // number of decisions recorded, by process
	health  map[int]diagnostics.Health // the Health last recorded, by process
	stalled bool                       // the server has stalled at least once
}

// line is a signal from the coordination, or a request that failed because of it.
type line struct {
	id       int
	what     string // mode, members, health, decision or failure
	health   diagnostics.Health
	decision model.Decision
	refusal  *breaker.OpenError
	alone    bool // fewer than two aggregators had fresh verdicts when it failed
	late     bool // the incident had begun
}

func (l *eventLog) add(n line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.late = l.stalled
	l.lines = append(l.lines, n)
}

// look records a process's current state, if it has changed. The caller holds the log's lock.
func (l *eventLog) look(p *process) {
	all := p.seen.Log().Decisions()
	for _, d := range all[l.decided[p.id]:] {
		l.lines = append(l.lines, line{id: p.id, what: "decision", decision: d})
	}
	l.decided[p.id] = len(all)
	h := diagnostics.Of(p.cluster).Health()
	if was := l.health[p.id]; h.Mode != was.Mode || h.Coverage != was.Coverage || h.Members != was.Members ||
		h.Missing != was.Missing || h.SplitSuspected != was.SplitSuspected || !slices.Equal(h.Disagreements, was.Disagreements) {
		l.health[p.id] = h
		l.lines = append(l.lines, line{id: p.id, what: "health", health: h})
	}
}

// of returns the lines of one process, or of all processes if id is negative.
func (l *eventLog) of(id int) (lines []line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.lines {
		if id < 0 || n.id == id {
			lines = append(lines, n)
		}
	}
	return lines
}

func (l *eventLog) count(id int, is func(line) bool) (n int) {
	for _, one := range l.of(id) {
		if is(one) {
			n++
		}
	}
	return n
}

// check verifies, for every request that failed because of the coordination, that the process had
// been notified of the reason before: of the decision, of any lack of aggregators, and of the loss
// of any members whose replacements made the decision.
func (s *scene) check() {
	s.t.Helper()
	s.end()
	failures, alone, taken := 0, 0, 0
	for id := range s.log.decided {
		lines := s.log.of(id)
		for i, l := range lines {
			if l.what != "failure" {
				continue
			}
			failures++
			told := func(is func(line) bool) bool { return slices.ContainsFunc(lines[:i], is) }
			if !told(func(d line) bool { return d.what == "decision" && d.explains(l.refusal) }) {
				s.t.Errorf("member %d, line %d: no decision told of %v", id, i, l.refusal)
			}
			if l.alone {
				alone++
				if !told(func(h line) bool { return h.what == "health" && short(h.health) }) {
					s.t.Errorf("member %d, line %d: not told that stewards are not heard, for which %v", id, i, l.refusal)
				}
			}
			if by := l.refusal.Evidence.Aggregator; by != "" && !slices.Contains(s.stewarded, by) {
				taken++
				if !told(func(m line) bool { return m.what == "members" && m.late }) {
					s.t.Errorf("member %d, line %d: not told that members are gone, for which another steward decides: %v", id, i, l.refusal)
				}
			}
		}
		if len(lines) == 0 || s.log.decided[id] >= upstream.MaxDecisions {
			s.t.Errorf("member %d: %d lines, %d decisions", id, len(lines), s.log.decided[id])
		}
	}
	s.t.Logf("%d requests failed for what the coordination says; of them %d while fewer than two stewards were heard, %d by stewards that had taken over", failures, alone, taken)
	if failures == 0 {
		s.t.Error("nothing was refused")
	}
}

// explains reports whether a request was refused because of this decision.
func (l *line) explains(e *breaker.OpenError) bool {
	d := &l.decision
	switch {
	case d.Endpoint != e.Endpoint || d.Source != e.Source:
		return false
	case e.Source == inspect.SourceLocal:
		return d.State == "open" || d.State == "half-open"
	case e.Retry:
		return d.Retries == inspect.RetryNone
	}
	return d.AdmitRatio == e.AdmitRatio
}

// short reports whether Health shows fewer than two fresh verdicts.
func short(h diagnostics.Health) bool { return h.Mode != ModeCoordinated || h.Coverage < .6 }
