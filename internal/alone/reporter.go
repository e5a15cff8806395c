package alone

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/board"
	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/incident"
	"github.com/murmuration-go/murmuration/internal/watch"
)

// Audience is who wants to know what happens to the calls of a service. The zero Audience is nobody.
type Audience struct {
	Zone     string // of this process
	Log      watch.Logger
	Incident func(incident.Record)
}

// member is this process in the records of all services without a cluster.
var member = sync.OnceValue(func() *watch.Member { return &watch.Member{Name: watch.NewName()} })

// reporter tells the audience what happens. The Cluster's mu guards it. What it has to say waits until mu is free again,
// since whoever hears it may call the service, or close the group.
type reporter struct {
	watcher   *watch.Watcher
	endpoints []*watch.Endpoint
	resting   bool // nobody calls
	unsaid    []func()
}

// newReporter returns nil if nobody listens.
func newReporter(a Audience) *reporter {
	if a.Log == nil && a.Incident == nil {
		return nil
	}
	r := &reporter{resting: true}
	w := watch.Watcher{Member: member(), Zone: a.Zone, Alone: true, Record: func(record *incident.Record) {
		if a.Incident != nil {
			r.unsaid = append(r.unsaid, func() { a.Incident(*record) })
		}
	}}
	if a.Log != nil {
		w.Log, w.Level = later{r, a.Log}, watch.LevelOfRecords(a.Log)
	}
	r.watcher = watch.New(w)
	return r
}

// later is a Logger whose lines wait.
type later struct {
	r  *reporter
	to watch.Logger
}

func (l later) LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr) {
	l.r.unsaid = append(l.r.unsaid, func() { l.to.LogAttrs(ctx, level, msg, attrs...) })
}

// wake begins a time with calls.
func (r *reporter) wake() {
	if r != nil && r.resting {
		r.resting = false
		r.watcher.Next()
	}
}

// rest ends the incidents of a time with calls. The log does not say that trouble is over, since the next call may find
// it again.
func (r *reporter) rest() {
	if r == nil {
		return
	}
	r.resting = true
	for _, e := range r.endpoints {
		r.watcher.End(e)
	}
}

// begin begins a tick.
func (r *reporter) begin(s *board.Service) {
	if r == nil {
		return
	}
	r.watcher.Next()
	present := s.Endpoints()
	r.endpoints = slices.DeleteFunc(r.endpoints, func(e *watch.Endpoint) bool {
		gone := !slices.Contains(present, e.Endpoint)
		if gone {
			r.watcher.Gone(e)
		}
		return gone
	})
}

// track takes in the counters of an endpoint.
func (r *reporter) track(s *board.Service, e *board.Endpoint, sample *facts.Sample) {
	if r == nil {
		return
	}
	i := slices.IndexFunc(r.endpoints, func(known *watch.Endpoint) bool { return known.Endpoint == e })
	if i < 0 {
		i = len(r.endpoints)
		r.endpoints = append(r.endpoints, &watch.Endpoint{Endpoint: e, Service: s})
	}
	r.watcher.Track(r.endpoints[i], sample)
}

// tell logs what has changed by the end of a tick.
func (r *reporter) tell(now time.Duration) {
	if r == nil {
		return
	}
	for _, e := range r.endpoints {
		r.watcher.Tell(now, e, e.Advice().Given())
	}
}

// end ends what is told, because the group is closed.
func (r *reporter) end(now time.Duration) {
	if r == nil {
		return
	}
	if !r.resting {
		r.watcher.Next()
	}
	for _, e := range r.endpoints {
		if !r.resting {
			sample := e.Glance(now)
			r.watcher.Track(e, &sample)
		}
		r.watcher.Gone(e)
	}
}

// say says what has waited. The caller must not hold mu, and takes what is unsaid with take.
func say(all []func()) {
	for _, f := range all {
		f()
	}
}

func (r *reporter) take() (all []func()) {
	if r != nil {
		all, r.unsaid = r.unsaid, nil
	}
	return all
}
