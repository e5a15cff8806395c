package monitor

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// Track takes in what has become of an endpoint since the last tick.
func (w *Watcher) Track(e *Endpoint, sample *model.Sample) {
	now, was := clock.Now(), e.Totals
	e.Totals = sample.Totals
	e.countUnanswered(now, &was)
	seen := incident.Seen{
		Advice: e.Advice(), Breaker: e.Breaker(), Avoided: e.Avoided(now),
		Counters: incident.Counters{Totals: sample.Totals, Tally: e.Tally(), Denied: sample.Flow.Denied},
	}
	if e.WatchOnly() {
		seen.Shadow, seen.Itself = true, e.WouldReject(now)
	} else if w.Cluster != nil {
		seen = w.Cluster.See(now, e.Endpoint, seen)
	}
	if !tellable(&seen.Avoided) { // what this process alone has found counts once the log may tell it
		seen.Avoided = model.Avoidance{}
	}
	if (e.past == nil || e.past.incidents == nil) && seen.Quiet() {
		return
	}
	p := e.ails()
	b, _ := e.Service.Budget()
	seen.Borrowed = b.Borrowed
	if p.incidents == nil { // all other counters were zero, because the endpoint was quiet
		p.incidents = incident.New(w.before, incident.Counters{Totals: was, Borrowed: b.Borrowed})
	}
	p.incidents.Skip(w.before) // the time since End, if any
	if p.incidents.Began().IsZero() {
		p.named, _ = e.BecauseSince(nil)
	}
	w.over(e, p.incidents.Tick(w.at, &seen))
}

// End ends the incident of an endpoint that nobody watches from now on, until the next Track.
func (w *Watcher) End(e *Endpoint) {
	if e.past != nil {
		w.over(e, e.past.incidents.Close())
	}
}

// over completes the record of an incident, and passes it to everybody who wants to know. r may be nil.
func (w *Watcher) over(e *Endpoint, r *incident.Record) {
	if r == nil {
		return
	}
	r.Member, r.ID = w.Member.Name, fmt.Sprint(w.Member.Name, "/", w.Member.records.Add(1))
	r.Zone, r.Alone, r.Service, r.Endpoint = w.Zone, w.Cluster == nil, e.Service.Name(), e.Name()
	if r.Evidence == (model.Evidence{}) {
		r.Evidence = opened(e, r.Began)
	}
	if r.Evidence == (model.Evidence{}) && r.Avoided > 0 {
		r.Evidence.State = "closed" // otherwise older releases would say that the own breaker had opened
	}
	_, r.Because = e.BecauseSince(e.past.named)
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
func opened(e *Endpoint, since time.Time) model.Evidence {
	all := e.Log().Decisions()
	i := slices.IndexFunc(all, func(d model.Decision) bool {
		return d.Endpoint == e.Name() && d.Source == model.SourceLocal && (d.State == "open" || d.State == "dimmed") && !d.At.Before(since)
	})
	if i < 0 {
		return model.Evidence{}
	}
	return all[i].Evidence
}
