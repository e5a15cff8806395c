package monitor

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/monitor/labels"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// podSettleTime is how long the set of pods must be stable before a change is logged, because a
// rollout replaces pods one at a time.
const podSettleTime = 15 * time.Second

// podChanges counts the pods that were added to or removed from a service. Only endpoints found by
// discovery count as pods.
type podChanges struct {
	present, added, removed int
	first, last             time.Time // when the first pod appeared, and when the set last changed
}

func (s *Service) isPod(e *upstream.Endpoint) bool {
	return labels.Entry(s.Name(), e.Name()) != e.Name()
}

// endpointsNoun returns what the log calls the endpoints of the service.
func (s *Service) endpointsNoun() string {
	if slices.ContainsFunc(s.Endpoints(), s.isPod) {
		return "pods"
	}
	return "endpoints"
}

// observeUse records whether an endpoint has come into use or gone out of use.
func (s *Service) observeUse(at time.Time, e *Endpoint) {
	n := &e.outcomes
	used := e.InUse()
	if used == (n.known && !n.left) {
		return
	}
	n.left = !used
	if !s.isPod(e.Endpoint) || !used && !n.known {
		return
	}
	if s.changes == nil {
		s.changes = new(podChanges)
	}
	m := s.changes
	if used {
		m.present++
		if m.first.IsZero() {
			m.first = at
		}
		if at.Sub(m.first) < podSettleTime { // the initial pods are not a change
			return
		}
		m.added++
	} else {
		m.present--
		m.removed++
	}
	m.last = at
}

// log writes one line for the accumulated changes, once the set of pods has settled.
func (m *podChanges) log(w *Watcher, service string) {
	if m == nil || m.added+m.removed == 0 || w.at.Sub(m.last) < podSettleTime {
		return
	}
	if m.present == 0 && m.added == 0 { // this process no longer calls the service
		m.removed = 0
		return
	}
	what := fmt.Sprintf("%s replaced", pods(min(m.added, m.removed)))
	switch {
	case m.removed == 0:
		what = fmt.Sprintf("%s added", pods(m.added))
	case m.added == 0:
		what = fmt.Sprintf("%s removed", pods(m.removed))
	case m.added != m.removed:
		what += fmt.Sprintf(", now there are %d", m.present)
	}
	w.log(slog.LevelInfo, service+": "+what, slog.String("service", service), slog.Int("came", m.added), slog.Int("went", m.removed), slog.Int("pods", m.present))
	m.added, m.removed = 0, 0
}

func pods(n int) string {
	if n == 1 {
		return "1 pod"
	}
	return fmt.Sprintf("%d pods", n)
}
