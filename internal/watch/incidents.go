package watch

import (
	"log/slog"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/clock"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/incident"
)

// Track takes in what has become of an endpoint since the last tick.
func (w *Watcher) Track(e *Endpoint, sample *facts.Sample) {
	was := e.Totals
	e.Totals = sample.Totals
	e.unanswered.count(clock.Now(), &was, &sample.Totals)
	a := e.Advice()
	seen := incident.Seen{
		Advice: w.inForce(a, e), Shadow: a.Shadow != nil, Itself: w.holdsBack(clock.Now(), e), Breaker: e.Breaker(),
		Counters: incident.Counters{Totals: sample.Totals, Tally: e.Tally(), Denied: sample.Flow.Denied},
		Avoided:  avoided(e),
	}
	if e.incidents == nil && seen.Quiet() {
		return
	}
	b, _ := e.Service.Budget()
	seen.Borrowed = b.Borrowed
	switch {
	case e.incidents == nil: // all other counters were zero, because the endpoint was quiet
		e.incidents = incident.New(w.before, incident.Counters{Totals: was, Borrowed: b.Borrowed})
	case e.left:
		e.incidents.Skip(w.before)
	}
	e.left = false
	if e.incidents.Began().IsZero() {
		e.named, _ = e.BecauseSince(nil)
	}
	w.over(e, e.incidents.Tick(w.at, &seen))
}

// inForce returns what the cluster advises, or what the window of this process does if the cluster restricts nothing.
func (w *Watcher) inForce(a *facts.Advice, e *Endpoint) *facts.Advice {
	now := clock.Now()
	if a.Shadow != nil || a.InForce() || !w.holdsBack(now, e) {
		return a.Given()
	}
	own := *a
	own.Phi, own.Source, own.Evidence, own.AsOf = facts.PhiOf(e.Window(now).Through), facts.SourceLocal, e.Own(), now
	return &own
}

// avoided returns whether, and why, first attempts avoid an endpoint, or would if this process were not in shadow mode. What
// this process alone has found counts once the log may tell it.
func avoided(e *Endpoint) facts.Avoidance {
	now := clock.Now()
	a := facts.Both(e.Advice().Given().Avoided(now), e.Avoided(now))
	if !tellable(&a) {
		return facts.Avoidance{}
	}
	return a
}

// End ends the incident of an endpoint that nobody watches from now on, until the next Track.
func (w *Watcher) End(e *Endpoint) {
	w.over(e, e.incidents.Close())
	e.left = true
}

// over completes the record of an incident, and passes it to everybody who wants to know. r may be nil.
func (w *Watcher) over(e *Endpoint, r *incident.Record) {
	if r == nil {
		return
	}
	w.Member.sign(r)
	r.Zone, r.Alone, r.Service, r.Endpoint = w.Zone, w.Alone, e.Service.Name(), e.Name()
	if r.Evidence == (facts.Evidence{}) {
		r.Evidence = opened(e, r.Began)
	}
	if r.Evidence == (facts.Evidence{}) && r.Avoided > 0 {
		r.Evidence.State = "closed" // otherwise older releases would say that the own breaker had opened
	}
	_, r.Because = e.BecauseSince(e.named)
	if w.Log != nil {
		level := w.Level
		if r.Shadow { // somebody waits for them
			level = slog.LevelInfo
		}
		w.log(level, "record of an incident of an endpoint", r.Attrs()...)
	}
	w.Record(r)
}

// opened returns why this process's own breaker opened, or why the process dimmed the endpoint by itself, the first time
// since then.
func opened(e *Endpoint, since time.Time) facts.Evidence {
	all := e.Log().Decisions()
	i := slices.IndexFunc(all, func(d facts.Decision) bool {
		return d.Endpoint == e.Name() && d.Source == facts.SourceLocal && (d.State == "open" || d.State == "dimmed") && !d.At.Before(since)
	})
	if i < 0 {
		return facts.Evidence{}
	}
	return all[i].Evidence
}
