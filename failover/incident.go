package failover

import (
	"context"
	"log/slog"
	"reflect"

	"github.com/murmuration-go/murmuration/internal/alone"
	"github.com/murmuration-go/murmuration/internal/incident"
)

// Incident is what this process saw of an incident of one endpoint. It begins when something restricts the endpoint: the
// process's own breaker, or the process when it dims an overloaded endpoint or has first attempts avoid it. It is over when
// nothing has restricted it for 10 seconds, or when the process has made no call to the service for 10 seconds. In shadow
// mode, what the process would have restricted counts.
//
// A page of the documentation, docs/telemetry.md#incident-records, describes the JSON and the log line.
//
//	Version     int    // of the format: 1
//	ID          string // unique: the member's name and a number
//	Member      string // whose record it is
//	Zone        string // the member's
//	Service     string
//	Endpoint    string
//	Alone       bool             // the process had no cluster, and decided by itself
//	Shadow      bool             // the process was in shadow mode, at least for a part of the time; see Would
//	Began       time.Time        // when something first restricted the endpoint, to a quarter of a second
//	Ended       time.Time        // when nothing did any more
//	Cut         bool             // it was not over when the process stopped using the endpoint or the cluster
//	FoundBy     breaker.Source   // who restricted it first; local is the process itself
//	Decided     time.Time        // when the cluster or an operator first did; zero if neither has
//	Evidence    breaker.Evidence // for the first decision to dim or avoid it or to limit retries, or else for the own breaker's
//	Override    string           // the last operator's order, in words
//	LowestPhi   float64          // smallest fraction of first tries that could go, the own breaker aside
//	Dimmed      time.Duration    // for how long that fraction was below 1
//	Recovery    time.Duration    // from the last time at about LowestPhi until it was 1 again; 0 if it never was
//	Retries     breaker.Mode     // the most restrictive mode for retries
//	BreakerOpen time.Duration    // for how long the process's own breaker was not closed
//	Avoided     time.Duration    // for how long first attempts avoided it, because others that are as near did much better
//	Fault       breaker.Fault    // what was wrong with it then
//	Because     []gossip.Blame   // what failed answers said about whose call failed, the most frequent first, four at most
//	Calls       gossip.IncidentCalls
//	Would       gossip.IncidentWould
//	Borrowed    float64                // tokens for retries, for the whole service
//	Course      []gossip.IncidentPoint // at most 60 points; none in a record that came from another member
type Incident = incident.Record

// Logger gets log lines. A *slog.Logger is one.
type Logger interface {
	LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr)
}

// audience returns who wants to know what a process without a cluster does.
func (c *Config) audience() alone.Audience {
	a := alone.Audience{Zone: c.Zone, Incident: c.Hooks.Incident}
	if l := c.Logger; l != nil {
		if v := reflect.ValueOf(l); v.Kind() != reflect.Pointer || !v.IsNil() {
			a.Log = l
		}
	}
	return a
}
