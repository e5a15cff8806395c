package failover

import (
	"cmp"
	"context"
	"log"
	"log/slog"

	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/dialtimeout"
	"github.com/murmuration-go/murmuration/failover/internal/features"
	"github.com/murmuration-go/murmuration/failover/internal/lifetime"
	"github.com/murmuration-go/murmuration/failover/internal/problems"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// The HTTP and gRPC transports need parts of a Group that are not in its API. They reach them
// through function variables in internal packages, which are set here.
func init() {
	features.Hedges = func(group any) bool { return group.(*Group).hedges() }
	features.HasQuotas = func(group any) bool { return group.(*Group).hasQuotas() }
	features.QuotasAt = func(group any, match func(name, url string) bool) []*limits.Limiter {
		g := group.(*Group)
		for _, t := range g.table.Load().targets {
			if match(t.Name, t.URL) {
				return g.quotasFor(t)
			}
		}
		return g.current().Quotas
	}

	lifetime.TrackInFlight = func(group any, endpoint string) *upstream.Open {
		if t := group.(*Group).table.Load().find(endpoint); t != nil {
			return t.inFlight.Open()
		}
		return nil
	}
	dialtimeout.MayWait = func(ctx context.Context, group any) bool { return group.(*Group).mayWait(attempts.Of(ctx)) }
	dialtimeout.Queues = func(group any) bool { return group.(*Group).queue.Load().Watching() }
	dialtimeout.SingleAttempt = func(ctx context.Context, group any) bool {
		return group.(*Group).singleAttempt(attempts.Of(ctx))
	}
	dialtimeout.HasSeveralEndpoints = func(group any) bool { return len(group.(*Group).table.Load().targets) > 1 }

	startup.Endpoints = func(group any) (list []startup.Endpoint) {
		for _, e := range group.(*Group).endpoints() {
			list = append(list, e.forTransport())
		}
		return list
	}
	startup.SetCheck = func(group any, check startup.Check) {
		g := group.(*Group)
		syncutil.LoadOrInit(&cmp.Or(g.parent, g).watchers).check.Store(&check)
	}
	checker.Register = func(group any, t checker.Transport) {
		g := group.(*Group)
		syncutil.LoadOrInit(&cmp.Or(g.parent, g).watchers).transports.Add(t)
	}
	startup.LogError = func(group any, msg string, err error) { group.(*Group).logForTransport(slog.LevelError, msg, err) }
	startup.LogWarning = func(group any, msg string, err error) { group.(*Group).logForTransport(slog.LevelWarn, msg, err) }
}

func (g *Group) logForTransport(level slog.Level, msg string, err error) {
	logger := g.current().listeners().Log
	if logger == nil {
		log.Printf("%s: %v", msg, err) // slog.Default would add 200 kB to every client.
		return
	}
	logger.LogAttrs(context.Background(), level, msg, slog.String("service", g.service), slog.String("error", err.Error()))
}

func (e *Endpoint) forTransport() startup.Endpoint {
	return startup.Endpoint{Name: e.Name, URL: e.URL, Host: e.Host}
}

// checkWithTransport returns an error for each endpoint of a valid list that the group's transport
// cannot use.
func (g *Group) checkWithTransport(list []Endpoint) error {
	check := syncutil.LoadOrInit(&g.watchers).check.Load()
	if check == nil {
		return nil
	}
	var faults problems.List
	for _, e := range list {
		faults.Add((*check)(g.entry(e, nil).forTransport()))
	}
	return faults.Err()
}
