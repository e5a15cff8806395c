package failover

import (
	"context"
	"log"
	"log/slog"

	"github.com/murmuration-go/murmuration/failover/internal/dialtimeout"
	"github.com/murmuration-go/murmuration/failover/internal/lifetime"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// The HTTP and gRPC transports need parts of a Group that are not in its API. They reach them
// through function variables in internal packages, which are set here.
func init() {
	lifetime.TrackInFlight = func(group any, endpoint string) *upstream.Open {
		if t := group.(*Group).table.Load().find(endpoint); t != nil {
			return t.inFlight.Open()
		}
		return nil
	}
	dialtimeout.MayWait = func(ctx context.Context, group any) bool { return group.(*Group).mayWait(attempts.Of(ctx)) }
	dialtimeout.Queues = func(group any) bool { return group.(*Group).queue.Load().Watching() }
	dialtimeout.SingleAttempt = func(ctx context.Context, group any) bool {
		most := attempts.Of(ctx).MaxAttempts(group.(*Group).current().Retry.MaxAttempts)
		return most == 1 || most < 0
	}
	dialtimeout.HasSeveralEndpoints = func(group any) bool { return len(group.(*Group).table.Load().targets) > 1 }

	startup.Endpoints = func(group any) (list []startup.Endpoint) {
		for _, e := range group.(*Group).endpoints() {
			list = append(list, startup.Endpoint{Name: e.Name, URL: e.URL})
		}
		return list
	}
	startup.LogError = func(group any, msg string, err error) {
		g := group.(*Group)
		logger := g.current().listeners().Log
		if logger == nil {
			log.Printf("%s: %v", msg, err) // slog.Default would add 200 kB to every client.
			return
		}
		logger.LogAttrs(context.Background(), slog.LevelError, msg, slog.String("service", g.service), slog.String("error", err.Error()))
	}
}
