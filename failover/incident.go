package failover

import (
	"context"
	"log/slog"
	"reflect"

	"github.com/murmuration-go/murmuration/failover/internal/standalone"
	"github.com/murmuration-go/murmuration/inspect"
)

// Incident is this process's record of an incident, which follows Status.Culprit. It is over when the
// culprit has been gone for 10 seconds, or when the process has made no call to the service for that long.
type Incident = inspect.Incident

// Logger receives the log lines of a Group. *slog.Logger implements it.
type Logger interface {
	LogAttrs(ctx context.Context, level slog.Level, msg string, attrs ...slog.Attr)
}

// listeners returns the receivers of a standalone group's log lines and incident records. A nil
// pointer in Logger counts as no logger.
func (c *Config) listeners() standalone.Listeners {
	a := standalone.Listeners{Zone: c.Zone, Incident: c.Hooks.Incident}
	if l := c.Logger; l != nil {
		if v := reflect.ValueOf(l); v.Kind() != reflect.Pointer || !v.IsNil() {
			a.Log = l
		}
	}
	return a
}
