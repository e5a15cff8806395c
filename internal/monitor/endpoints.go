package monitor

import (
	"log/slog"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

const (
	// aloneFor is how long this process must be the only one that avoids an endpoint before the log says
	// so. Mostly the cluster finds the same a moment later, and then the log has the cluster's evidence.
	aloneFor = 2 * time.Second

	// ownFor is how long the own breaker of a process without a cluster must restrict an endpoint before the log says so.
	// If the endpoint is overloaded, the process dims it a moment later, and then the log has that. In a cluster the others
	// have their say, and the log has theirs.
	ownFor = time.Second
)

// period is a time in which something is the case at an endpoint. The log has one line when it begins and one
// when it is over, although what is in force may change every half second.
type period struct {
	since time.Duration // when it began
	last  time.Duration // when it was last the case
	told  bool          // the log has the first line and not yet the second
	dims  bool          // the log has a line that says that calls are held back, and not only retries
	own   bool          // see Line.Own
}

// over reports whether a period that the log has told of ends now, because it was last the case long enough ago.
func (s *period) over(now time.Duration) bool {
	if !s.told || now-s.last < incident.Calm {
		return false
	}
	s.told = false
	return true
}

// after returns a log attribute that says how long it has lasted.
func (s *period) after() slog.Attr {
	return slog.Duration("after", (s.last - s.since).Round(time.Millisecond))
}

// Line is what the log would say of the calls to an endpoint at the moment.
type Line struct {
	What   string // empty if nothing is the matter; Level and Attrs are then for the line that says that it is over
	Level  slog.Level
	Attrs  []slog.Attr
	Alarm  bool // it is a warning, unless the log has had one about the service
	Dims   bool // calls are held back, and not only retries
	Own    bool // this process alone has decided that
	Unsure bool // nobody knows whether what others have decided is over
}

// HoldsBack is what the log says of a process whose own window has no room for some calls.
const HoldsBack = "this process throttles calls to an endpoint"

// Tell logs what has begun at an endpoint and what is over. a is what the cluster advises, or this process by itself.
func (w *Watcher) Tell(now time.Duration, e *Endpoint, a *model.Advice) {
	if w.Log == nil {
		return
	}
	w.hear(now, e)
	w.tellTrouble(now, e, a)
	w.tellUnanswered(now, e)
	w.tellAvoided(now, e)
	w.tellBecause(now, e)
}

// tellTrouble logs when calls to an endpoint begin to be held back, and when that is over.
func (w *Watcher) tellTrouble(now time.Duration, e *Endpoint, a *model.Advice) {
	l, aside := Line{Level: slog.LevelDebug, Dims: a.Phi < model.PhiFull}, Line{}
	if surge := e.Window(now).SpikeAdmitRatio; surge > 0 {
		l.What = "this process throttles a spike in its own traffic to an endpoint"
		l.Attrs, l.Alarm = []slog.Attr{slog.Float64("keeps_to", surge)}, true
	}
	switch {
	case w.Cluster != nil:
		l, aside = w.Cluster.Lines(now, e.Endpoint, a, l, e.past != nil && e.past.trouble.told)
	case l.What != "":
	case l.Dims:
		l.What, l.Attrs = HoldsBack, Restriction(a)
	case e.Breaker() != "closed" && w.at.Sub(e.ails().incidents.Began()) >= ownFor:
		v := opened(e, e.past.incidents.Began())
		l.What, l.Attrs = "the local circuit breaker of an endpoint is open", counted(&v)
	}
	if l.What != "" {
		l.Attrs = append(l.Attrs, becauseOf(now, e)...)
	}
	if l.What != "" || aside.What != "" || e.past != nil {
		w.say(now, e, &e.ails().trouble, &l)
		w.say(now, e, &e.past.aside, &aside)
	}
}

// say logs a line if it begins a period or makes it worse, and logs when the period is over.
func (w *Watcher) say(now time.Duration, e *Endpoint, t *period, l *Line) {
	switch goesOn := t.told && now-t.last < Abandoned; {
	case l.What == "":
		if (t.own || !l.Unsure) && t.over(now) {
			w.log(l.Level, "calls to an endpoint are no longer restricted", append(e.attrs(t.after()), l.Attrs...)...)
		}
	case goesOn && (t.dims || !l.Dims || !w.troubles.Allow()):
		t.last = now
	case goesOn || w.troubles.Allow(): // it begins, or retries were restricted and now calls are
		if !goesOn {
			t.since = now
		}
		t.told, t.last, t.dims, t.own = true, now, l.Dims, l.Own
		if l.Alarm && e.Service.warns(w.at) {
			l.Level = slog.LevelWarn
		}
		w.log(l.Level, l.What, e.attrs(l.Attrs...)...)
	}
}

// attrs returns log attributes that say which endpoint a line is about, and then those given.
func (e *Endpoint) attrs(more ...slog.Attr) []slog.Attr {
	return slices.Concat([]slog.Attr{slog.String("service", e.Service.Name()), slog.String("endpoint", e.Name())}, more)
}

// Restriction returns log attributes that say what the advice in force does and what it is based on.
func Restriction(a *model.Advice) []slog.Attr {
	if !a.InForce() {
		return nil
	}
	why := &a.Evidence
	if a.Begun != nil && a.Begun.Evidence.Outcomes > 0 {
		why = &a.Begun.Evidence
	}
	return append([]slog.Attr{slog.Float64("phi", a.Phi.Float()), slog.String("retries", a.Mode.String())}, Grounds(why)...)
}

// tellAvoided logs when first attempts begin to avoid an endpoint, and when that is over.
func (w *Watcher) tellAvoided(now time.Duration, e *Endpoint) {
	a := e.Avoided(now)
	if a.Share == 0 && e.past == nil {
		return
	}
	switch t := &e.ails().avoided; {
	case a.Share == 0 && t.over(now):
		w.log(slog.LevelDebug, "an endpoint is no longer ejected", e.attrs(t.after())...)
	case a.Share > 0 && t.told:
		t.last = now
	case a.Share > 0 && tellable(&a) && w.avoided.Allow():
		*t = period{told: true, since: now - a.Age, last: now}
		attrs := []slog.Attr{slog.String("fault", a.Fault.String()), slog.String("decided_by", a.Source.String())}
		if a.Source == model.SourceCluster && a.Evidence.Outcomes > 0 { // of a pod that hangs there may be none
			attrs = append(attrs, Grounds(&a.Evidence)...)
		}
		w.log(slog.LevelDebug, "an endpoint is ejected, because its siblings perform much better", e.attrs(attrs...)...)
	}
}

// tellable reports whether the cluster avoids an endpoint, or this process has done so alone for long enough.
func tellable(a *model.Avoidance) bool { return a.Source != model.SourceLocal || a.Age >= aloneFor }

// Grounds returns log attributes that say what a decision is based on.
func Grounds(e *model.Evidence) []slog.Attr {
	all := counted(e)
	if e.Latency > 0 && e.Baseline > 0 { // 0 means that nothing has succeeded, or that the usual latency is not known yet
		all = append(all, slog.Duration("latency", e.Latency), slog.Duration("usually", e.Baseline))
	}
	return all
}

func counted(e *model.Evidence) (all []slog.Attr) {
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
	if p := e.past; p != nil && (p.trouble.told || p.aside.told || p.avoided.told) {
		w.log(slog.LevelDebug, "this process no longer uses an endpoint that was restricted or ejected", e.attrs()...)
		p.trouble, p.aside, p.avoided = period{}, period{}, period{}
	}
}
