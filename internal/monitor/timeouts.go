package monitor

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const (
	unansweredFor  = 10 * time.Second // how long attempts must get no answer before the log says so
	unansweredFrom = 5                // and how many of them

	// tryTimes is how many times the AttemptTimeout the log recommends to try where nothing is answered within it. How long the
	// answers take shows only once some come.
	tryTimes = 10
)

// unanswered counts the attempts in a row that got no answer from an endpoint.
type unanswered struct {
	silent      uint64
	since, last time.Duration // of the first and the last of them
}

func (e *Endpoint) countUnanswered(now time.Duration, was *model.Totals) {
	switch is := &e.Totals; {
	case is.OK > was.OK || is.FailFast > was.FailFast:
		if e.past != nil {
			e.past.unanswered = unanswered{}
		}
	case is.FailSlow > was.FailSlow:
		v := &e.ails().unanswered
		if v.silent == 0 {
			v.since = now
		}
		v.silent, v.last = v.silent+is.FailSlow-was.FailSlow, now
	}
}

// tellUnanswered logs once for a service that the AttemptTimeout may be too short, if no attempt has ever
// succeeded. If one has, the timeout was long enough, and the endpoint is simply unresponsive. Where some
// responses come in time, tellMisfit suggests a timeout.
func (w *Watcher) tellUnanswered(now time.Duration, e *Endpoint) {
	s := e.Service
	if e.past == nil || s.saidUnanswered || s.answered || e.Totals.OK > 0 {
		return
	}
	v, timeout := &e.past.unanswered, e.AttemptTimeout()
	if timeout == 0 || v.silent < unansweredFrom || v.last-v.since < unansweredFor || now-v.last >= Abandoned || !w.troubles.Allow() {
		return
	}
	s.saidUnanswered = true
	w.log(slog.LevelWarn, "an endpoint has never responded within the AttemptTimeout; if the endpoint is up, the timeout is too short",
		e.attrs(slog.Duration("timeout", timeout), slog.Uint64("attempts", v.silent), slog.Duration("try", tryTimes*timeout))...)
}

// tellMisfit logs once for a service that its AttemptTimeout does not suit, but not while people look for something else.
func (w *Watcher) tellMisfit(s *Service) {
	if m := s.Timing().Misfit(); !s.saidMisfit && m != (upstream.Misfit{}) && !slices.ContainsFunc(w.services, (*Service).told) {
		s.saidMisfit = true
		w.log(slog.LevelInfo, "the AttemptTimeout of a service is unsuitable",
			slog.String("service", s.Name()), slog.Duration("timeout", m.Timeout), slog.String("why", Misfit(m.Takes, m.Waits)))
	}
}

// Misfit says what is wrong with an AttemptTimeout, and which one would do; see upstream.Misfit. Slow answers that were cut off are not
// in takes, so it allows for twice as much. Two attempts fit into what callers wait, with some time to spare.
func Misfit(takes, waits time.Duration) string {
	if takes > 0 {
		return fmt.Sprintf("it is too short: one response in twenty takes over %v; try %v", rough(takes), rough(2*takes))
	}
	return fmt.Sprintf("it is too long: callers wait for %v, so no time is left for a retry after a timeout; try %v", rough(waits), rough(waits*2/5))
}

// rough leaves two or three digits.
func rough(d time.Duration) time.Duration {
	unit := time.Microsecond
	for 100*unit <= d {
		unit *= 10
	}
	return d.Round(unit)
}
