// Package monitor tells people what happens at the endpoints that a process calls: by log lines, and by records of
// incidents. Members of a cluster do so, and processes without one, in the same words.
package monitor

import (
	"context"
	"log/slog"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Abandoned is the time without traffic after which nobody cares whether an endpoint can be reached.
const Abandoned = time.Minute

// Logger gets log lines. *slog.Logger is one. It is an interface so that a program which logs nothing does not have
// all of package slog in it, with the JSON that it writes.
type Logger interface {
	LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr)
}

// Cluster adds what only a member of a cluster has to tell: of verdicts, operators' orders and shadow mode.
type Cluster interface {
	// At returns what people call the pod at an address, and for which service the calls of the process there fail, as package
	// because writes it. Both may be empty.
	At(address string) (called, below string)
	// See completes what the process sees by itself.
	See(now time.Duration, e *upstream.Endpoint, own incident.Seen) incident.Seen
	// Lines completes what the log would say of the calls to an endpoint for which the cluster advises a. told is whether it has said
	// something already. aside is what the process does by itself in shadow mode.
	Lines(now time.Duration, e *upstream.Endpoint, a *model.Advice, own Line, told bool) (l, aside Line)
}

// Watcher tells of the endpoints of a process. Make one with New. It is not safe for concurrent use.
type Watcher struct {
	Member  *Member
	Zone    string                 // the member's
	Log     Logger                 // nil: nobody reads
	Record  func(*incident.Record) // gets the record of each incident that is over; not nil
	Cluster Cluster                // nil: the process has none, and decides for itself
	Level   slog.Level             // of the records in the log

	// These limit the log lines that begin an endpoint's trouble, or the time in which first attempts avoid an
	// endpoint. If that line was left out, so is the one that ends it. Each has a limit of its own, so that single
	// pods cannot crowd out trouble.
	troubles, avoided, blames *rate.Limiter

	because  map[blamed]*period // what the log has told of; see tellBecause
	services []*Service         // those that were heard in this tick or in the last one

	tick       uint16    // the number of the present one
	at, before time.Time // when the counters were read, and when they were the time before
}

// New returns a Watcher with the settings in w.
func New(w Watcher) *Watcher {
	limit := func() *rate.Limiter { return rate.NewLimiter(rate.Every(3*time.Second), 20) }
	w.troubles, w.avoided, w.blames, w.at = limit(), limit(), limit(), time.Now()
	return &w
}

// Next begins a tick, in which the counters of all endpoints are read.
func (w *Watcher) Next() {
	w.before, w.at, w.tick = w.at, time.Now(), w.tick+1
	w.tellServices()
}

// Endpoint is an endpoint that the process uses, with what a Watcher remembers of it.
type Endpoint struct {
	*upstream.Endpoint
	Service *Service
	Totals  model.Totals // as of the last tick

	outcomes outcomes
	past     *past // nil until something has gone wrong; see ails
}

// past is what a Watcher remembers of an endpoint at which something has gone wrong. Most have none.
type past struct {
	trouble, aside, avoided period // see Cluster.Lines for the first two
	unanswered              unanswered
	ticks                   []attempts        // those before the present one, since the trouble of the service began
	incidents               *incident.Tracker // nil while there is nothing to track
	named                   map[string]uint64 // what its answers had named when the incident began; see board.Endpoint.BecauseSince
}

// ails returns the past of the endpoint, which has one from now on.
func (e *Endpoint) ails() *past {
	if e.past == nil {
		e.past = new(past)
	}
	return e.past
}

// log writes a line, which begins with the package that the user has configured.
func (w *Watcher) log(level slog.Level, what string, attrs ...slog.Attr) {
	if w.Log == nil {
		return
	}
	from := "gossip: "
	if w.Cluster == nil {
		from = "failover: "
	}
	w.Log.LogAttrs(context.Background(), level, textutil.Printable(from+what), attrs...)
}
