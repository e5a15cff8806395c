package monitor

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/internal/monitor/labels"
)

// settled is how long no pod must come or go until the log says what has changed: a rollout replaces one after the other.
const settled = 15 * time.Second

// podChanges counts the pods of a service that have come and gone. Only those that were looked up are pods.
type podChanges struct {
	present, came, went int
	first, last         time.Time // when the first pod came, and when the last one came or went
}

// hearUse takes in whether an endpoint is in use.
func (s *Service) hearUse(at time.Time, e *Endpoint) {
	n, used := &e.outcomes, e.InUse()
	if used == (n.known && !n.left) {
		return
	}
	n.left = !used
	if pod := labels.Entry(s.Name(), e.Name()) != e.Name(); !pod || !used && !n.known {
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
		if at.Sub(m.first) < settled { // the first ones come together
			return
		}
		m.came++
	} else {
		m.present, m.went = m.present-1, m.went+1
	}
	m.last = at
}

// tell logs once that pods have come or gone.
func (m *podChanges) tell(w *Watcher, service string) {
	if m == nil || m.came+m.went == 0 || w.at.Sub(m.last) < settled {
		return
	}
	if m.present == 0 && m.came == 0 { // this process does not call the service any more
		m.went = 0
		return
	}
	what := fmt.Sprintf("%s replaced", pods(min(m.came, m.went)))
	switch {
	case m.went == 0:
		what = fmt.Sprintf("%s added", pods(m.came))
	case m.came == 0:
		what = fmt.Sprintf("%s removed", pods(m.went))
	case m.came != m.went:
		what += fmt.Sprintf(", now there are %d", m.present)
	}
	w.log(slog.LevelInfo, service+": "+what, slog.String("service", service), slog.Int("came", m.came), slog.Int("went", m.went), slog.Int("pods", m.present))
	m.came, m.went = 0, 0
}

func pods(n int) string {
	if n == 1 {
		return "1 pod"
	}
	return fmt.Sprintf("%d pods", n)
}
