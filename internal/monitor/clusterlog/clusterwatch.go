// Package clusterlog has what only a member of a cluster tells of an endpoint: verdicts, operators' orders and shadow mode.
package clusterlog

import (
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const (
	// retriesFor is how long only retries must be restricted before the log says so. A moment without them hurts
	// nobody, and one process by itself often has it where an endpoint is busy.
	retriesFor = time.Second

	// someLack is the share of first attempts that find room below which the log says so. That a few of them do not is no trouble.
	someLack = .9
)

// Cluster is a monitor.Cluster. The function is its At.
type Cluster func(address string) (called, below string)

// At implements monitor.Cluster.
func (c Cluster) At(address string) (called, below string) { return c(address) }

// See implements monitor.Cluster. A record has what the cluster advises, or what the window of this process does if the cluster
// restricts nothing.
func (Cluster) See(now time.Duration, e *upstream.Endpoint, s incident.Seen) incident.Seen {
	a := s.Advice
	s.Advice, s.Shadow, s.Itself, s.Avoided = a.Given(), a.Shadow != nil, holdsBack(now, e), model.Both(a.Given().Avoided(now), s.Avoided)
	if s.Itself && !s.Shadow && !a.InForce() {
		own := *a
		own.Phi, own.Source, own.Evidence, own.AsOf = model.PhiOf(e.Window(now).AdmitRatio), model.SourceLocal, e.Own(), now
		s.Advice = &own
	}
	return s
}

// Lines implements monitor.Cluster.
func (Cluster) Lines(now time.Duration, e *upstream.Endpoint, a *model.Advice, l monitor.Line, told bool) (_, aside monitor.Line) {
	here, full := e.Advice(), holdsBack(now, e)
	what := restricts(now, a, e.Restriction(now, a, e.Window(now), model.StateClosed), here.Shadow != nil)
	shadow, itself := here.Shadow != nil, full && what == "" && here.Shadow == nil
	l.Dims, l.Own = l.Dims && (what != "" || l.What != "") || itself && !told, itself || a.InForce() && a.Source == model.SourceLocal
	l.Unsure = !a.Coordinated() // too few verdicts, as when nobody calls the endpoint any more
	switch {
	case l.What != "":
	case what != "" && !told && !l.Dims && e.Avoided(now).Share > 0: // the log says that it is avoided; the few attempts that it still gets say little about retries
	case what != "":
		l.What, l.Attrs = what, monitor.Restriction(a)
	case itself:
		l.What, l.Attrs = monitor.HoldsBack, seenBy(now, e)
	case e.OwnPathBroken():
		l.What = "calls to an endpoint fail for this member but succeed for others; check this member and its network path"
		l.Attrs, l.Alarm = monitor.Restriction(a), true
	}
	switch notHere := slog.Bool("followed_here", false); {
	case shadow && l.What != "": // nothing else tells what the cluster would do
		l.Attrs, l.Level, l.Alarm = append(l.Attrs, notHere), slog.LevelWarn, false
	case shadow && told:
		l.Attrs, l.Level = append(l.Attrs, notHere), slog.LevelInfo
	case here.Override != nil && l.What != "": // an operator decides
		l.Attrs = append(l.Attrs, notHere)
	}
	if aside.Level = slog.LevelDebug; shadow && full {
		aside.What, aside.Attrs = monitor.HoldsBack, seenBy(now, e)
	}
	return l, aside
}

// restricts says how the advice a restricts calls, or "" if it does not. r is what a amounts to in this
// process. In shadow mode a verdict counts even if the process would rely on its own concurrency limit.
func restricts(now time.Duration, a *model.Advice, r model.Restriction, shadow bool) string {
	who := "the cluster"
	switch {
	case a.Source == model.SourceLocal: // a member that receives no verdicts decides for itself
		who = "this process"
	case !shadow && r.DecidedBy == model.SourceLocal:
		return ""
	}
	switch {
	case a.Outage.State == model.Failing:
		return "the cluster has opened the circuit breaker of an endpoint"
	case a.Phi < model.PhiFull, a.Outage.Down():
		return who + " throttles calls to an endpoint"
	case a.Begun != nil && now-a.Begun.At < retriesFor:
	case a.Mode == coord.RetryRatio: // by verdicts of earlier releases
		return who + " limits retries to an endpoint to a share of its first attempts"
	case a.Mode != coord.RetryAll:
		return who + " allows no retries to an endpoint"
	}
	return ""
}

// holdsBack reports whether the window of this member has no room for some calls.
func holdsBack(now time.Duration, e *upstream.Endpoint) bool {
	return !e.Advice().Ordered() && e.Window(now).AdmitRatio < someLack
}

// seenBy returns log attributes that say how many calls find room in the window, and what this process has seen.
func seenBy(now time.Duration, e *upstream.Endpoint) []slog.Attr {
	v := e.Own()
	return append([]slog.Attr{slog.Float64("phi", e.Window(now).AdmitRatio)}, monitor.Grounds(&v)...)
}
