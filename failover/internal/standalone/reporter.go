package standalone

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Audience is who wants to know what happens to the calls of a service. The zero Audience is nobody.
type Audience struct {
	Zone     string // of this process
	Log      monitor.Logger
	Incident func(incident.Record)
}

// member is this process in the records of all services without a cluster.
var member = sync.OnceValue(func() *monitor.Member { return &monitor.Member{Name: monitor.NewName()} })

// reporter tells the audience what happens. The Cluster's mu guards it. What it has to say waits until mu is free again,
// since whoever hears it may call the service, or close the group.
type reporter struct {
	*monitor.Watcher
	to        Audience
	service   monitor.Service
	endpoints []*monitor.Endpoint
	unsaid    []func()
}

// newReporter returns nil if nobody listens.
func newReporter(s *upstream.Service, to Audience) *reporter {
	if to.Log == nil && to.Incident == nil {
		return nil
	}
	r := &reporter{to: to, service: monitor.Service{Service: s}}
	r.Watcher = monitor.New(monitor.Watcher{Member: member(), Zone: to.Zone, Record: r.record})
	if to.Log != nil {
		r.Log = r
	}
	return r
}

// LogAttrs implements monitor.Logger.
func (r *reporter) LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr) {
	r.unsaid = append(r.unsaid, func() { r.to.Log.LogAttrs(ctx, level, msg, attrs...) })
}

func (r *reporter) record(x *incident.Record) {
	if r.to.Incident != nil {
		r.unsaid = append(r.unsaid, func() { r.to.Incident(*x) })
	}
}

// begin begins a tick, in which the service has these endpoints.
func (r *reporter) begin(present []*upstream.Endpoint) {
	r.Next()
	r.endpoints = slices.DeleteFunc(r.endpoints, func(e *monitor.Endpoint) bool {
		gone := !slices.Contains(present, e.Endpoint)
		if gone {
			r.Gone(e)
		}
		return gone
	})
}

// track takes in the counters of an endpoint.
func (r *reporter) track(e *upstream.Endpoint, sample *model.Sample) {
	i := slices.IndexFunc(r.endpoints, func(known *monitor.Endpoint) bool { return known.Endpoint == e })
	if i < 0 {
		i, r.endpoints = len(r.endpoints), append(r.endpoints, &monitor.Endpoint{Endpoint: e, Service: &r.service})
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
