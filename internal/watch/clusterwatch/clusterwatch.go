// Package clusterwatch has what only a member of a cluster tells of an endpoint: verdicts, operators' orders and shadow mode.
package clusterwatch

import (
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/internal/board"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/incident"
	"github.com/murmuration-go/murmuration/internal/joint"
	"github.com/murmuration-go/murmuration/internal/watch"
)

const (
	// retriesFor is how long only retries must be restricted before the log says so. A moment without them hurts
	// nobody, and one process by itself often has it where an endpoint is busy.
	retriesFor = time.Second

	// someLack is the share of first attempts that find room below which the log says so. That a few of them do not is no trouble.
	someLack = .9
)

// Cluster is a watch.Cluster. The function is its At.
type Cluster func(address string) (called, below string)

// At implements watch.Cluster.
func (c Cluster) At(address string) (called, below string) { return c(address) }

// See implements watch.Cluster. A record has what the cluster advises, or what the window of this process does if the cluster
// restricts nothing.
func (Cluster) See(now time.Duration, e *board.Endpoint, s incident.Seen) incident.Seen {
	a := s.Advice
	s.Advice, s.Shadow, s.Itself, s.Avoided = a.Given(), a.Shadow != nil, holdsBack(now, e), facts.Both(a.Given().Avoided(now), s.Avoided)
	if s.Itself && !s.Shadow && !a.InForce() {
		own := *a
		own.Phi, own.Source, own.Evidence, own.AsOf = facts.PhiOf(e.Window(now).Through), facts.SourceLocal, e.Own(), now
		s.Advice = &own
	}
	return s
}

// Lines implements watch.Cluster.
func (Cluster) Lines(now time.Duration, e *board.Endpoint, a *facts.Advice, l watch.Line, told bool) (_, aside watch.Line) {
	what, here, full := restricts(now, a), e.Advice(), holdsBack(now, e)
	shadow, itself := here.Shadow != nil, full && what == "" && here.Shadow == nil
	l.Dims, l.Own = l.Dims || itself && !told, itself || a.InForce() && a.Source == facts.SourceLocal
	l.Unsure = !a.Coordinated() // too few verdicts, as when nobody calls the endpoint any more
	switch {
	case l.What != "":
	case what != "" && !told && !l.Dims && e.Avoided(now).Share > 0: // the log says that it is avoided; the few attempts that it still gets say little about retries
	case what != "":
		l.What, l.Attrs = what, watch.Restriction(a)
	case itself:
		l.What, l.Attrs = watch.HoldsBack, seenBy(now, e)
	case e.OwnPathBroken():
		l.What = "calls to an endpoint fail for this member but succeed for others; look for the cause at this member or on its way there"
		l.Attrs, l.Alarm = watch.Restriction(a), true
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
		aside.What, aside.Attrs = watch.HoldsBack, seenBy(now, e)
	}
	return l, aside
}

// restricts says how the advice restricts calls, or "" if it does not.
func restricts(now time.Duration, a *facts.Advice) string {
	who := "the cluster"
	if a.Source == facts.SourceLocal { // a member that hears nobody else decides for itself
		who = "this process"
	}
	switch {
	case a.Outage.State == facts.Failing:
		return "the cluster has opened the circuit breaker of an endpoint"
	case a.Phi < facts.PhiFull, a.Outage.Down():
		return who + " lets only part of the calls to an endpoint through"
	case a.Begun != nil && now-a.Begun.At < retriesFor:
	case a.Mode == joint.RetryRatio: // by verdicts of earlier releases
		return who + " limits retries to an endpoint to a share of its first attempts"
	case a.Mode != joint.RetryAll:
		return who + " allows no retries to an endpoint"
	}
	return ""
}

// holdsBack reports whether the window of this member has no room for some calls.
func holdsBack(now time.Duration, e *board.Endpoint) bool {
	return !e.Advice().Ordered() && e.Window(now).Through < someLack
}

// seenBy returns log attributes that say how many calls find room in the window, and what this process has seen.
func seenBy(now time.Duration, e *board.Endpoint) []slog.Attr {
	v := e.Own()
	return append([]slog.Attr{slog.Float64("phi", e.Window(now).Through)}, watch.Grounds(&v)...)
}
