package monitor

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Every failed call is counted in a log line, however few fail and however long an episode lasts.
// This file logs those that the transitions of an episode have not counted.

const (
	failureLogDelay    = 5 * time.Second // gives an episode the time to report the failures with their cause
	failureLogInterval = time.Minute     // between the lines of one service
	warnBelowSuccess   = .99             // with a higher success rate the line has level Info
)

// unloggedCalls counts the calls since the first failure that no line has reported.
type unloggedCalls struct {
	inspect.CallCounts
	since    time.Time
	lastLine time.Time // when failures were last logged

	failedAt      string // the endpoint of the first attempt that has failed or was late since then, unless a dependency was at fault
	failedAtOther bool   // an attempt at another one has too
	quota         string // a quota that has caused some of the failures
}

// attemptFailed records that an attempt has failed at an endpoint.
func (u *unloggedCalls) attemptFailed(endpoint string) {
	u.failedAt = cmp.Or(u.failedAt, endpoint)
	u.failedAtOther = u.failedAtOther || endpoint != u.failedAt
}

// whereCallsFailed returns the end of a line about a few failed calls. They may be too few to name a
// culprit, but the reader can still see whether the replicas' lines agree on one pod.
func (s *Service) whereCallsFailed(w *Watcher) string {
	u := &s.unlogged
	if u.failedAt == "" || u.failedAtOther || len(s.Endpoints()) < 2 {
		return ""
	}
	return "; attempts have failed only at " + w.podName(u.failedAt)
}

// addUnlogged counts the calls of a tick, and keeps the name of a quota that has made them fail.
func (s *Service) addUnlogged(w *Watcher, d inspect.CallCounts) {
	s.unlogged.add(d, w.before)
	if d.Failed > 0 {
		s.unlogged.quota = cmp.Or(s.LimitingQuota(clock.Now()), s.unlogged.quota)
	}
}

// add counts the calls of a tick that began at the given time.
func (u *unloggedCalls) add(d inspect.CallCounts, began time.Time) {
	if u.Failed == 0 {
		u.CallCounts = inspect.CallCounts{}
		u.since = began
	}
	u.Add(d)
}

// logged records that a line has reported the given number of the latest failures.
func (u *unloggedCalls) logged(failed uint64, now time.Time) {
	if failed > 0 && failed >= u.Failed {
		*u = unloggedCalls{lastLine: now}
	}
}

func (u *unloggedCalls) due(now time.Time) bool {
	return u.Failed > 0 && now.Sub(u.since) >= failureLogDelay && now.Sub(u.lastLine) >= failureLogInterval
}

// idle reports whether the state may be dropped.
func (u *unloggedCalls) idle(now time.Time) bool {
	return u.Failed == 0 && now.Sub(u.lastLine) >= failureLogInterval
}

// logFailures logs the failed calls that no line has reported, if there are any.
func (s *Service) logFailures(w *Watcher) {
	switch u := &s.unlogged; {
	case u.Failed == 0:
		return
	case s.problemLogged() && s.healthyTicks == 0:
		s.logProblem(w)
	case !s.Overcounts():
		level := slog.LevelInfo
		if float64(u.Succeeded)/float64(u.Succeeded+u.Failed) < warnBelowSuccess {
			level = slog.LevelWarn
		}
		text := s.Name() + ": since " + u.since.Format(timeOfDay) + ", " + lostCalls(&u.CallCounts) + s.whereCallsFailed(w)
		if u.quota != "" {
			text += model.QuotaClause(u.quota)
		}
		w.log(level, text, s.callAttrs(&u.CallCounts, s.lastErrorAttrs(w.at.Sub(u.since))...)...)
	}
	s.unlogged = unloggedCalls{lastLine: w.at}
}

// Flush logs a service's unreported failures at once, including those since its last tick. Call it
// when the ticks stop.
func (w *Watcher) Flush(s *Service) {
	d := s.readCalls(clock.Now())
	if s.problem == nil && d.Failed == 0 {
		return
	}
	d.Add(s.ensureProblem().tick.calls) // of a tick that has not been finished
	s.tick.calls = inspect.CallCounts{}
	s.addUnlogged(w, d)
	s.recent.calls.Add(d)
	s.logFailures(w)
}

// readCalls returns the calls that have ended since its last use. Waited includes those that a quota
// has delayed.
func (s *Service) readCalls(now time.Duration) inspect.CallCounts {
	was := s.logged
	s.logged = s.Calls(now)
	d := s.logged.Since(was)
	d.Waited += s.TakeQuotaDelays()
	return d
}

// lastErrorAttrs returns a field with the kind of the service's last error, if that is at most maxAge old.
func (s *Service) lastErrorAttrs(maxAge time.Duration) []slog.Attr {
	var attrs []slog.Attr
	now := clock.Now()
	for _, e := range s.Endpoints() {
		if kind, age := e.LastFailure(now); age <= maxAge {
			attrs = []slog.Attr{slog.String("last_error", kind)}
			maxAge = age
		}
	}
	return attrs
}

// callAttrs returns the fields of a line that counts calls.
func (s *Service) callAttrs(c *inspect.CallCounts, more ...slog.Attr) []slog.Attr {
	counts := []slog.Attr{slog.String("service", s.Name()), slog.Uint64("failures", c.Failed), slog.Uint64("refused", c.Rejected)}
	return append(append(counts, more...), slog.Uint64("total_failed", s.logged.Failed))
}
