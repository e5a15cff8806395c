package watch

import (
	"log/slog"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/incident"
	"github.com/murmuration-go/murmuration/internal/joint"
)

const (
	// aloneFor is how long this process must be the only one that avoids an endpoint before the log says
	// so. Mostly the cluster finds the same a moment later, and then the log has the cluster's evidence.
	aloneFor = 2 * time.Second

	// ownFor is how long the own breaker of a process without a cluster must restrict an endpoint before the log says so.
	// If the endpoint is overloaded, the process dims it a moment later, and then the log has that. In a cluster the others
	// have their say, and the log has theirs.
	ownFor = time.Second

	// retriesFor is how long only retries must be restricted before the log says so. A moment without them hurts
	// nobody, and one process by itself often has it where an endpoint is busy.
	retriesFor = time.Second
)

// period is a time in which something is the case at an endpoint. The log has one line when it begins and one
// when it is over, although what is in force may change every half second.
type period struct {
	since time.Duration // when it began
	last  time.Duration // when it was last the case
	told  bool          // the log has the first line and not yet the second
	dims  bool          // the log has a line that says that calls are held back, and not only retries
}

// over reports whether a period that the log has told of ends now, because it was last the case long enough ago.
func (s *period) over(now time.Duration) bool {
	if !s.told || now-s.last < incident.Calm {
		return false
	}
	s.told = false
	return true
}

func (s *period) lasted() time.Duration { return (s.last - s.since).Round(time.Millisecond) }

// Tell logs what has begun at an endpoint and what is over. a is what the cluster advises, or this process by itself.
func (w *Watcher) Tell(now time.Duration, e *Endpoint, a *facts.Advice) {
	if w.Log == nil {
		return
	}
	w.hear(now, e)
	w.tellTrouble(now, e, a)
	w.tellUnanswered(now, e)
	w.tellItself(now, e)
	w.tellAvoided(now, e)
	w.tellBecause(now, e)
}

// who says who decides. A member of a cluster that hears nobody else decides for itself, too.
func (w *Watcher) who(by facts.Source) string {
	if w.Alone || by == facts.SourceLocal {
		return "this process"
	}
	return "the cluster"
}

// tellTrouble logs when calls to an endpoint begin to be held back, or to fail for this member
// only, and when that is over.
func (w *Watcher) tellTrouble(now time.Duration, e *Endpoint, a *facts.Advice) {
	t, what := &e.trouble, w.restricts(now, a)
	because, surge, level := restriction(a), e.Window(now).Surge, slog.LevelDebug
	itself := what == "" && e.Advice().Shadow == nil && w.holdsBack(now, e)
	switch {
	case surge > 0:
		what = "this process holds back calls to an endpoint, because it suddenly wants to make several times as many as usual"
		because, level = []slog.Attr{slog.Float64("keeps_to", surge)}, slog.LevelWarn
	case what != "" && !t.told && a.Phi == facts.PhiFull && e.Avoided(now).Share > 0:
		what = "" // the log says that it is avoided; the few attempts that it still gets say little about retries
	case itself:
		what, because = itselfHoldsBack, seenBy(now, e)
	case what != "":
	case e.OwnPathBroken():
		what = "calls to an endpoint fail for this member but succeed for others; look for the cause at this member or on its way there"
		level = slog.LevelWarn
	case w.Alone && e.Breaker() != "closed" && w.at.Sub(e.incidents.Began()) >= ownFor:
		what = "this process's own breaker lets only probes through to an endpoint"
		v := opened(e, e.incidents.Began())
		because = counted(&v)
	}
	goesOn := t.told && now-t.last < Abandoned
	switch {
	case what == "" && !e.itself && !a.Coordinated(): // too few verdicts to know, as when nobody calls the endpoint any more
	case what == "" && t.over(now):
		more := []slog.Attr{slog.Duration("after", t.lasted())}
		if e.Advice().Shadow != nil {
			more, level = append(more, slog.Bool("followed_here", false)), slog.LevelInfo
		}
		w.log(level, "the trouble with calls to an endpoint is over", e.attrs(more...)...)
	case what != "" && goesOn && (t.dims || a.Phi == facts.PhiFull || !w.troubles.Allow()):
		t.last = now
	case what != "" && (goesOn || w.troubles.Allow()): // it begins, or retries were restricted and now calls are
		if !goesOn {
			t.since = now
		}
		t.told, t.last, t.dims = true, now, itself || a.Phi < facts.PhiFull
		e.itself = w.Alone || itself || a.InForce() && a.Source == facts.SourceLocal
		if a := e.Advice(); a.Shadow != nil || a.Override != nil {
			because = append(because, slog.Bool("followed_here", false)) // this process is in shadow mode, or an operator decides
		}
		if e.Advice().Shadow != nil { // nothing else tells what the cluster would do
			level = slog.LevelWarn
		}
		if level == slog.LevelWarn && e.Advice().Shadow == nil {
			level = w.once(e)
		}
		w.log(level, what, e.attrs(append(because, becauseOf(now, e)...)...)...)
	}
}

// once returns the level of a warning about an endpoint. There is one for all endpoints of a service, and none while the log
// tells what is wrong with the service, or soon after that.
func (w *Watcher) once(e *Endpoint) slog.Level {
	s := w.logOf(e.Service)
	if s.run > 0 && s.said > 0 || w.at.Sub(s.ended) < soon || w.at.Sub(s.warned) < soon {
		return slog.LevelDebug
	}
	s.warned = w.at
	return slog.LevelWarn
}

// itselfHoldsBack is what the log says of a member whose own window has no room for some calls.
const itselfHoldsBack = "this process lets only part of the calls to an endpoint through"

// someLack is the share of first attempts that find room below which the log says so. That a few of them do not is no trouble.
const someLack = .9

// holdsBack reports whether the window of this member of a cluster has no room for some calls. Without a cluster the advice
// says so.
func (w *Watcher) holdsBack(now time.Duration, e *Endpoint) bool {
	return !w.Alone && !e.Advice().Ordered() && e.Window(now).Through < someLack
}

// seenBy returns log attributes that say how many calls find room in the window, and what this process has seen.
func seenBy(now time.Duration, e *Endpoint) []slog.Attr {
	v := e.Own()
	return append([]slog.Attr{slog.Float64("phi", e.Window(now).Through)}, grounds(&v)...)
}

// restricts says how the advice restricts calls, or "" if it does not.
func (w *Watcher) restricts(now time.Duration, a *facts.Advice) string {
	switch {
	case a.Phi < facts.PhiFull:
		return w.who(a.Source) + " lets only part of the calls to an endpoint through"
	case a.Begun != nil && now-a.Begun.At < retriesFor:
	case a.Mode == joint.RetryRatio: // by verdicts of earlier releases
		return w.who(a.Source) + " limits retries to an endpoint to a share of its first attempts"
	case a.Mode != joint.RetryAll:
		return w.who(a.Source) + " allows no retries to an endpoint"
	}
	return ""
}

// tellItself logs when this process, in shadow mode, begins to restrict calls by itself, and when that is over.
func (w *Watcher) tellItself(now time.Duration, e *Endpoint) {
	t, what := &e.alone, ""
	if e.Advice().Shadow != nil && w.holdsBack(now, e) {
		what = itselfHoldsBack
	}
	switch {
	case what == "" && t.over(now):
		w.log(slog.LevelDebug, "the trouble with calls to an endpoint is over", e.attrs(slog.Duration("after", t.lasted()))...)
	case what != "" && t.told:
		t.last = now
	case what != "" && w.troubles.Allow():
		*t = period{told: true, since: now, last: now}
		w.log(slog.LevelDebug, what, e.attrs(seenBy(now, e)...)...)
	}
}

// attrs returns log attributes that say which endpoint a line is about, and then those given.
func (e *Endpoint) attrs(more ...slog.Attr) []slog.Attr {
	return slices.Concat([]slog.Attr{slog.String("service", e.Service.Name()), slog.String("endpoint", e.Name())}, more)
}

// restriction returns log attributes that say what the advice in force does and what it is based on.
func restriction(a *facts.Advice) []slog.Attr {
	if !a.InForce() {
		return nil
	}
	why := &a.Evidence
	if a.Begun != nil && a.Begun.Evidence.Outcomes > 0 {
		why = &a.Begun.Evidence
	}
	return append([]slog.Attr{slog.Float64("phi", a.Phi.Float()), slog.String("retries", a.Mode.String())}, grounds(why)...)
}

// tellAvoided logs when first attempts begin to avoid an endpoint, and when that is over.
func (w *Watcher) tellAvoided(now time.Duration, e *Endpoint) {
	t, a := &e.avoided, e.Avoided(now)
	switch {
	case a.Share == 0 && t.over(now):
		w.log(slog.LevelDebug, "first attempts no longer avoid an endpoint", e.attrs(slog.Duration("after", t.lasted()))...)
	case a.Share > 0 && t.told:
		t.last = now
	case a.Share > 0 && tellable(&a) && w.avoided.Allow():
		*t = period{told: true, since: now - a.Age, last: now}
		attrs := []slog.Attr{slog.String("fault", a.Fault.String()), slog.String("decided_by", a.Source.String())}
		if a.Source == facts.SourceCluster && a.Evidence.Outcomes > 0 { // of a pod that hangs there may be none
			attrs = append(attrs, grounds(&a.Evidence)...)
		}
		w.log(slog.LevelDebug, "first attempts avoid an endpoint, because others that are as near do much better", e.attrs(attrs...)...)
	}
}

// tellable reports whether the cluster avoids an endpoint, or this process has done so alone for long enough.
func tellable(a *facts.Avoidance) bool { return a.Source != facts.SourceLocal || a.Age >= aloneFor }

// grounds returns log attributes that say what a decision of the cluster is based on.
func grounds(e *facts.Evidence) []slog.Attr {
	all := counted(e)
	if e.Latency > 0 && e.Baseline > 0 { // 0 means that nothing has succeeded, or that the usual latency is not known yet
		all = append(all, slog.Duration("latency", e.Latency), slog.Duration("usually", e.Baseline))
	}
	return all
}

func counted(e *facts.Evidence) (all []slog.Attr) {
	if e.Steward != "" {
		all = append(all, slog.String("steward", e.Steward))
	}
	all = append(all, slog.Uint64("failures", e.Failures), slog.Uint64("outcomes", e.Outcomes))
	if e.Silent > 0 {
		all = append(all, slog.Uint64("silent", e.Silent))
	}
	if e.Steward != "" {
		all = append(all, slog.Int("reporters", e.Reporters))
	}
	return all
}

// Gone ends what is told of an endpoint that this process has ceased to use, at least for now. It logs that if the log
// has told of trouble there and not yet of its end. Often that is a bad pod which was replaced.
func (w *Watcher) Gone(e *Endpoint) {
	w.End(e)
	if e.trouble.told || e.alone.told || e.avoided.told {
		w.log(slog.LevelDebug, "this process does not use an endpoint any more with which there was trouble", e.attrs()...)
	}
	e.trouble, e.alone, e.avoided = period{}, period{}, period{}
}
