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
	minTimeoutRunDuration = 10 * time.Second // minimum duration of a run of timeouts before it is logged
	minTimeoutRunAttempts = 5                // minimum number of attempts in that run

	// suggestedTimeoutFactor multiplies the AttemptTimeout to give the value that the log suggests
	// for an endpoint that never responds in time. The real latency is unknown until responses
	// arrive.
	suggestedTimeoutFactor = 10
)

// timeoutRun counts consecutive attempts to an endpoint that timed out.
type timeoutRun struct {
	attempts    uint64
	since, last time.Duration // times of the first and the last timeout
}

func (e *Endpoint) countTimeouts(now time.Duration, was *model.Totals) {
	switch is := &e.Totals; {
	case is.OK > was.OK || is.FailFast > was.FailFast:
		if e.history != nil {
			e.history.timeouts = timeoutRun{}
		}
	case is.FailSlow > was.FailSlow:
		v := &e.ensureHistory().timeouts
		if v.attempts == 0 {
			v.since = now
		}
		v.attempts += is.FailSlow - was.FailSlow
		v.last = now
	}
}

// logNeverResponded logs, once per service, that the AttemptTimeout may be too short, if no attempt
// has ever succeeded. If one has, the timeout was long enough, and the endpoint is simply
// unresponsive. If some responses arrive in time, logUnsuitableTimeout suggests a timeout.
func (w *Watcher) logNeverResponded(now time.Duration, e *Endpoint) {
	s := e.Service
	if e.history == nil || s.loggedNeverResponded {
		return
	}
	if s.everSucceeded || e.Totals.OK > 0 {
		return // The timeout has been long enough.
	}
	v := &e.history.timeouts
	timeout := e.AttemptTimeout()
	if timeout == 0 {
		return
	}
	if v.attempts < minTimeoutRunAttempts || v.last-v.since < minTimeoutRunDuration {
		return // The run of timeouts is too short to judge.
	}
	if now-v.last >= IdleTimeout {
		return // The endpoint is no longer called.
	}
	if !w.restrictionLimit.Allow() {
		return
	}
	s.loggedNeverResponded = true
	w.log(slog.LevelWarn, "an endpoint has never responded within the AttemptTimeout; if the endpoint is up, the timeout is too short",
		e.attrs(slog.Duration("timeout", timeout), slog.Uint64("attempts", v.attempts), slog.Duration("try", suggestedTimeoutFactor*timeout))...)
}

// logAssumedTimeout logs, once per service, that a hang was detected late because its calls have no
// timeout.
func (w *Watcher) logAssumedTimeout(now time.Duration, e *Endpoint) {
	if e.Service.loggedAssumed || e.LimiterHealthy() {
		return
	}
	assumed := e.LimiterState(now).AssumedTimeout
	if assumed == 0 || !w.restrictionLimit.Allow() {
		return
	}
	e.Service.loggedAssumed = true
	w.log(slog.LevelWarn, "an endpoint is unresponsive, and that was detected late because its calls have no timeout; give them a deadline",
		e.attrs(slog.Duration("assumed_timeout", roundRoughly(assumed)))...)
}

// logUnsuitableTimeout logs, once per service, that its AttemptTimeout is too short or too long. It
// waits until no service has a logged problem, so as not to distract from one.
func (w *Watcher) logUnsuitableTimeout(s *Service) {
	if m := s.Timing().Mismatch(); !s.loggedUnsuitable && m != (upstream.TimeoutMismatch{}) && !slices.ContainsFunc(w.services, (*Service).problemLogged) {
		s.loggedUnsuitable = true
		w.log(slog.LevelInfo, "the AttemptTimeout of a service is unsuitable",
			slog.String("service", s.Name()), slog.Duration("timeout", m.Timeout), slog.String("why", TimeoutAdvice(m.Latency, m.CallerTimeout)))
	}
}

// TimeoutAdvice explains what is wrong with an AttemptTimeout and suggests a better one. latency is
// the 95th percentile if the timeout is too short, and 0 otherwise. It excludes slow responses that
// the timeout cut off, so the suggestion is twice as long. If the timeout is too long, the
// suggestion fits two attempts into callerTimeout with some time to spare.
func TimeoutAdvice(latency, callerTimeout time.Duration) string {
	if latency > 0 {
		return fmt.Sprintf("it is too short: one response in twenty takes over %v; try %v", roundRoughly(latency), roundRoughly(2*latency))
	}
	return fmt.Sprintf("it is too long: callers wait for %v, so no time is left for a retry after a timeout; try %v", roundRoughly(callerTimeout), roundRoughly(callerTimeout*2/5))
}

// roundRoughly rounds d to two or three significant digits.
func roundRoughly(d time.Duration) time.Duration {
	unit := time.Microsecond
	for 100*unit <= d {
		unit *= 10
	}
	return d.Round(unit)
}
