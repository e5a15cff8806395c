package rootcause

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// A view is a place in which people look for the culprit.
type view string

const (
	inLog       view = "log"       // the warnings of all processes
	inRecords   view = "records"   // the sentence of each incident record
	inMurmurctl view = "murmurctl" // the lines of "murmurctl incidents" for all records
	inStatus    view = "status"    // Status.Summary, which is also the console's headline for a service
	inExplain   view = "Explain"   // the summary, and the lines about endpoints
	inConsole   view = "console"   // the same with the line from the log
	inRoots     view = "roots"     // the sentences of Health.RootCauses
	inMetrics   view = "metrics"   // murmuration.endpoint.unhealthy, with the rule murmuration_service:because
	inAlerts    view = "alerts"    // MurmurationCallsFail and MurmurationEndpointDimmed
	inSpans     view = "spans"     // the deepest failed call in the trace of a failed request
	inErrors    view = "errors"    // the errors and statuses that the entry service gets
)

var views = []view{inLog, inRecords, inMurmurctl, inStatus, inExplain, inConsole, inRoots, inMetrics, inAlerts, inSpans, inErrors}

// isPolled reports whether the view is read every second.
func (v view) isPolled() bool {
	return slices.Contains([]view{inStatus, inExplain, inConsole, inRoots}, v)
}

// isPerRequest reports whether the view has a statement for each failed request.
func (v view) isPerRequest() bool { return v == inSpans || v == inErrors }

type statement struct {
	view  view
	at    time.Duration
	by    *pod   // nil if it is about the whole fleet
	about string // the service that was called, if any
	text  string
}

func (w *world) add(s statement) {
	w.locked(func() { w.statements = append(w.statements, s) })
}

func (p *pod) says(v view, about, text string) {
	if p.running.Load() {
		p.w.add(statement{v, p.w.now(), p, about, text})
	}
}

// logSink is a slog.Handler that turns warnings into statements.
type logSink struct{ *pod }

func (logSink) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (s logSink) WithAttrs([]slog.Attr) slog.Handler         { return s }
func (s logSink) WithGroup(string) slog.Handler              { return s }

func (s logSink) Handle(_ context.Context, r slog.Record) error {
	about := ""
	for a := range r.Attrs {
		if a.Key == "service" {
			about = a.Value.String()
		}
	}
	if about != "" || strings.Contains(r.Message, "this process") { // The others are about gossip itself.
		s.says(inLog, about, r.Message)
	}
	return nil
}

func (p *pod) record(r failover.Incident) {
	if !p.running.Load() {
		return
	}
	text := cmp.Or(r.RootCause.Says, r.Summary)
	p.says(inRecords, cmp.Or(r.RootCause.Service, r.Service), text)
	p.w.locked(func() { p.incidents = append(p.incidents, r) })
	p.w.locked(func() { p.w.records = append(p.w.records, r) })
}

// watch reads the status of all processes every second, and has their metrics scraped.
func (w *world) watch() {
	alerts := newPrometheus(w)
	for at := decoyBegins - scrapeInterval; at <= w.end(); at += time.Second {
		w.sleepUntil(at + 10*time.Millisecond)
		for _, p := range w.runningPods() {
			if p.member != nil {
				p.ask(at)
			}
		}
		if w.kind == sequence {
			continue // Only its history is checked.
		}
		for _, p := range w.runningPods() {
			for _, g := range p.groups {
				p.readGroup(g)
			}
		}
		if at%scrapeInterval == 0 {
			alerts.evaluate()
		}
	}
}

func (p *pod) readGroup(g *failover.Group) {
	status := g.Status()
	affected := status.Impact == inspect.ImpactFailing || status.Impact == inspect.ImpactDelayed
	if status.Cause == "" && !affected {
		return
	}
	text := status.Summary
	p.says(inStatus, status.Service, text)
	for _, e := range upstream.ServiceOf(g).Endpoints() {
		if chain := e.Details(clock.Now()).Because.Services; chain != "" && !strings.Contains(text, chain+" failed") {
			text += "; its call to " + chain + " failed"
		}
	}
	p.says(inExplain, status.Service, text)
	if p.member == nil {
		return
	}
	for _, trouble := range p.member.Health().Troubles {
		if trouble.Service == status.Service {
			text += "; Log: " + trouble.Says
		}
	}
	p.says(inConsole, status.Service, text)
}
