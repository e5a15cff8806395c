// Package monitor reports on the health of the endpoints that a process calls, through log lines
// and incident records. A Watcher polls the endpoints' counters once per tick, off the request
// path. Cluster members and standalone processes use the same code, so their logs have the same
// wording.
package monitor

import (
	"context"
	"log/slog"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// IdleTimeout is the time without traffic after which a problem at an endpoint is no longer
// reported.
const IdleTimeout = time.Minute

// Logger receives log lines. *slog.Logger implements it. It is an interface so that a program that
// logs nothing does not link all of package slog and its JSON encoder.
type Logger interface {
	LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr)
}

// Cluster supplies what only a cluster member reports: verdicts, overrides and shadow mode.
type Cluster interface {
	// Peer returns the name of the pod at an endpoint's address, and the cause chain that the process
	// there publishes for its failing calls. Either may be empty.
	Peer(service, address string) (name string, chain []string)
	// Observe extends the process's own observation with the cluster's view.
	Observe(now time.Duration, e *upstream.Endpoint, own incident.Observation) incident.Observation
	// Lines extends the process's own log line for an endpoint, given the cluster's advice a.
	// logged is whether a restriction has already been logged. In shadow mode, the second result
	// describes what the process does by itself.
	Lines(now time.Duration, e *upstream.Endpoint, a *model.Advice, own Line, logged bool) (l, shadowLocal Line)
}

// Watcher monitors the endpoints of a process. Create one with New. It is not safe for concurrent
// use.
type Watcher struct {
	Member  *Member
	Zone    string                  // the member's zone
	Log     Logger                  // nil disables logging
	Record  func(*inspect.Incident) // receives the record of each finished incident; not nil
	Cluster Cluster                 // nil for a standalone process
	// Departed reports whether the process at an endpoint has recently announced its departure. It may be nil.
	Departed func(service, endpoint string) bool
	Level    slog.Level // level at which records are logged

	// These rate-limit the log lines that begin a restriction, an ejection or a dependency failure.
	// If such a line is dropped, so is the line that ends it. The limits are separate, so that
	// ejections of single pods cannot crowd out restrictions.
	restrictionLimit, ejectionLimit, dependencyLimit *tokenbucket.Bucket
	// failureLimit postpones the periodic counts of failed calls if many services have them.
	failureLimit *tokenbucket.Bucket

	dependencies map[dependencyKey]*logPeriod // logged dependency failures; see logDependency
	services     []*Service                   // services observed in this tick or the previous one

	history incident.History
	ends    []culprit.Finding // what members have last said about faults that are over

	tick       uint16    // number of the current tick
	at, before time.Time // start times of this tick and the previous one
}

// New returns a Watcher with the settings in w.
func New(w Watcher) *Watcher {
	limit := func() *tokenbucket.Bucket { return tokenbucket.New(1.0/3, 20) }
	w.restrictionLimit = limit()
	w.ejectionLimit = limit()
	w.dependencyLimit = limit()
	w.at = time.Now()
	w.failureLimit = tokenbucket.New(2, 20)
	return &w
}

// Next finishes the previous tick and begins a new one, in which the counters of all endpoints are
// read.
func (w *Watcher) Next() {
	w.before = w.at
	w.at = time.Now()
	w.tick++
	w.finishTick()
	now := clock.Now()
	w.logCPUShortage(now, procpause.RunQueueDelay(now), &cpuWarnedAt)
}

func (w *Watcher) hasDeparted(service, endpoint string) bool {
	return w.Departed != nil && w.Departed(service, endpoint)
}

// Endpoint is an endpoint in use, together with a Watcher's state for it.
type Endpoint struct {
	*upstream.Endpoint
	Service *Service
	Totals  model.Totals // as of the last tick

	outcomes outcomes
	history  *history // nil until something has gone wrong; see ensureHistory
}

// history is a Watcher's state for an endpoint that has had a problem. Most endpoints have none.
type history struct {
	restriction, shadowLocal, ejection logPeriod // see Cluster.Lines for the first two
	timeouts                           timeoutRun
	ticks                              []attempts        // earlier ticks of the service's current episode
	incidents                          *incident.Tracker // nil while there is nothing to track
	causesAtStart                      map[string]uint64 // cause chain counts at the start of the incident
}

// ensureHistory returns the endpoint's history, creating it if necessary.
func (e *Endpoint) ensureHistory() *history {
	if e.history == nil {
		e.history = new(history)
	}
	return e.history
}

// log writes a line, prefixed with the name of the package through which the user configured the
// logger.
func (w *Watcher) log(level slog.Level, message string, attrs ...slog.Attr) {
	if w.Log == nil {
		return
	}
	from := "gossip: "
	if w.Cluster == nil {
		from = "failover: "
	}
	w.Log.LogAttrs(context.Background(), level, textutil.Printable(from+message), attrs...)
}
