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
	*watch.Watcher
	to        Audience
	service   watch.Service
	endpoints []*watch.Endpoint
	unsaid    []func()
}

// newReporter returns nil if nobody listens.
func newReporter(s *board.Service, to Audience) *reporter {
	if to.Log == nil && to.Incident == nil {
		return nil
	}
	r := &reporter{to: to, service: watch.Service{Service: s}}
	r.Watcher = watch.New(watch.Watcher{Member: member(), Zone: to.Zone, Record: r.record})
	if to.Log != nil {
		r.Log = r
	}
	return r
}

// LogAttrs implements watch.Logger.
func (r *reporter) LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr) {
	r.unsaid = append(r.unsaid, func() { r.to.Log.LogAttrs(ctx, level, msg, attrs...) })
}

func (r *reporter) record(x *incident.Record) {
	if r.to.Incident != nil {
		r.unsaid = append(r.unsaid, func() { r.to.Incident(*x) })
	}
}

// begin begins a tick, in which the service has these endpoints.
func (r *reporter) begin(present []*board.Endpoint) {
	r.Next()
	r.endpoints = slices.DeleteFunc(r.endpoints, func(e *watch.Endpoint) bool {
		gone := !slices.Contains(present, e.Endpoint)
		if gone {
			r.Gone(e)
		}
		return gone
	})
}

// track takes in the counters of an endpoint.
func (r *reporter) track(e *board.Endpoint, sample *facts.Sample) {
	i := slices.IndexFunc(r.endpoints, func(known *watch.Endpoint) bool { return known.Endpoint == e })
	if i < 0 {
		i, r.endpoints = len(r.endpoints), append(r.endpoints, &watch.Endpoint{Endpoint: e, Service: &r.service})
	}
	r.Track(r.endpoints[i], sample)
}

// end ends what is told, because the group is closed. called says that there have been calls lately.
func (r *reporter) end(now time.Duration, called bool) {
	if called {
		r.Next()
	}
	for _, e := range r.endpoints {
		if called {
			sample := e.Glance(now)
			r.Track(e, &sample)
		}
		r.Gone(e)
	}
}
