// Package watch tells people what happens at the endpoints that a process calls: by log lines, and by records of
// incidents. Members of a cluster do so, and processes without one, in the same words.
package watch

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/internal/board"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/incident"
	"github.com/murmuration-go/murmuration/internal/printable"
)

// Abandoned is the time without traffic after which nobody cares whether an endpoint can be reached.
const Abandoned = time.Minute

// Logger gets log lines. *slog.Logger is one. It is an interface so that a program which logs nothing does not have
// all of package slog in it, with the JSON that it writes.
type Logger interface {
	LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr)
}

// Watcher tells of the endpoints of a process. Make one with New. It is not safe for concurrent use.
type Watcher struct {
	Member *Member
	Zone   string                 // the member's
	Log    Logger                 // nil: nobody reads
	Record func(*incident.Record) // gets the record of each incident that is over; not nil
	Alone  bool                   // the process has no cluster, and decides for itself
	Level  slog.Level             // of the records in the log; see LevelOfRecords

	// At returns what people call the pod at an address, and for which service the calls of the process there fail, as package
	// because writes it. Both may be empty, and At nil.
	At func(address string) (called, below string)

	// These limit the log lines that begin an endpoint's trouble, or the time in which first attempts avoid an
	// endpoint. If that line was left out, so is the one that ends it. Each has a limit of its own, so that single
	// pods cannot crowd out trouble.
	troubles, avoided, blames *rate.Limiter

	because  map[blamed]*period             // what the log has told of; see tellBecause
	services map[*board.Service]*serviceLog // of the services that are called

	at, before time.Time // when the counters were read, and when they were the time before
}

// New returns a Watcher with the settings in w.
func New(w Watcher) *Watcher {
	limit := func() *rate.Limiter { return rate.NewLimiter(rate.Every(3*time.Second), 20) }
	w.troubles, w.avoided, w.blames, w.at = limit(), limit(), limit(), time.Now()
	return &w
}

// LevelOfRecords returns at which level a log has the records of incidents. They are for machines. People read the log of a
// program that has chosen no handler for it.
func LevelOfRecords(log Logger) slog.Level {
	if l, ok := log.(interface{ Handler() slog.Handler }); ok && fmt.Sprintf("%T", l.Handler()) == "*slog.defaultHandler" {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}

// Next begins a tick, in which the counters of all endpoints are read.
func (w *Watcher) Next() {
	w.before, w.at = w.at, time.Now()
	w.tellServices()
}

// Endpoint is an endpoint that the process uses, with what a Watcher remembers of it.
type Endpoint struct {
	*board.Endpoint
	Service *board.Service
	Totals  facts.Totals // as of the last tick

	outcomes         outcomes
	trouble, avoided period
	unanswered       unanswered
	alone            period            // in shadow mode: this process restricts calls by itself
	incidents        *incident.Tracker // nil while there is nothing to track
	named            map[string]uint64 // what its answers had named when the incident began; see board.Endpoint.BecauseSince
	itself           bool              // this process alone decided when the trouble began
	left             bool              // nobody has watched it since End
}

// log writes a line, which begins with the package that the user has configured.
func (w *Watcher) log(level slog.Level, what string, attrs ...slog.Attr) {
	if w.Log == nil {
		return
	}
	from := "gossip: "
	if w.Alone {
		from = "failover: "
	}
	w.Log.LogAttrs(context.Background(), level, printable.Of(from+what), attrs...)
}
