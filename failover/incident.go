package failover

import (
	"context"
	"log/slog"
	"reflect"

	"github.com/murmuration-go/murmuration/failover/internal/standalone"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// Incident is what this process saw of an incident of one endpoint. It begins when something restricts the endpoint: the
// process's own breaker, or the process when it dims an overloaded endpoint or has first attempts avoid it. It is over when
// nothing has restricted it for 10 seconds, or when the process has made no call to the service for 10 seconds. In shadow
// mode, what the process would have restricted counts.
//
// See gossip/membership.Incident for its fields. A page of the documentation,
// docs/telemetry.md#incident-records, describes the JSON and the log line.
type Incident = incident.Record

// Logger gets log lines. A *slog.Logger is one.
type Logger interface {
	LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr)
}

// audience returns who wants to know what a process without a cluster does.
func (c *Config) audience() standalone.Audience {
	a := standalone.Audience{Zone: c.Zone, Incident: c.Hooks.Incident}
	if l := c.Logger; l != nil {
		if v := reflect.ValueOf(l); v.Kind() != reflect.Pointer || !v.IsNil() {
			a.Log = l
		}
	}
	return a
}
