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
	before, calls := e.Service.countCalls(w.tick, now)
	if (e.past == nil || e.past.incidents == nil) && seen.Quiet() {
		return
	}
	p := e.ails()
	b, _ := e.Service.Budget()
	seen.Borrowed, seen.ServiceCalls = b.Borrowed, calls
	if seen.Status = e.Status(now); seen.Status.Cause != "" {
		seen.Serving = e.Service.status(now).Serving
	}
	if p.incidents == nil { // all other counters were zero, because the endpoint was quiet
		p.incidents = incident.New(w.before, incident.Counters{Totals: was, Borrowed: b.Borrowed, ServiceCalls: before})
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

// Ongoing returns an interim record of the endpoint's incident, or nil if it has none. The record has no ID.
func (w *Watcher) Ongoing(e *Endpoint) *incident.Record {
	if e.past == nil {
		return nil
	}
	r := e.past.incidents.Ongoing()
	if r != nil {
		w.complete(e, r)
	}
	return r
}

// complete adds to a record what the tracker does not know.
func (w *Watcher) complete(e *Endpoint, r *incident.Record) {
	r.Member, r.Zone, r.Alone, r.Service, r.Endpoint = w.Member.Name, w.Zone, w.Cluster == nil, e.Service.Name(), e.Name()
	if r.Evidence == (model.Evidence{}) {
		r.Evidence = opened(e, r.Began)
	}
	if r.Evidence == (model.Evidence{}) && r.Avoided > 0 {
		r.Evidence.State = model.StateClosed // otherwise older releases would say that the local breaker had opened
	}
	_, r.Because = e.BecauseSince(e.past.named)
	subject := r.Endpoint
	if len(e.Service.Endpoints()) == 1 {
		subject = r.Service
	}
	r.Summary = incident.Summarize(subject, r.Cause, &r.Callers)
}

// over completes the record of an incident that is over, and passes it to the log and the hook. r may be nil.
func (w *Watcher) over(e *Endpoint, r *incident.Record) {
	if r == nil {
		return
	}
	w.complete(e, r)
	r.ID = fmt.Sprint(w.Member.Name, "/", w.Member.records.Add(1))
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
