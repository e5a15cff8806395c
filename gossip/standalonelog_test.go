package gossip

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestStandaloneLogsFailures has a member that is alone in its cluster make calls that all fail, or nearly do. Its log must say so, as that of a
// process without a cluster does.
func TestStandaloneLogsFailures(t *testing.T) {
	for name, tt := range map[string]struct {
		every time.Duration
		call  func(context.Context) error
		says  string
	}{
		"refused":           {100 * time.Millisecond, func(context.Context) error { return errors.New("refused") }, "gossip: payments has been failing since "},
		"refused, seldom":   {2 * time.Second, func(context.Context) error { return errors.New("refused") }, "gossip: payments has been failing since "},
		"late answers":      {100 * time.Millisecond, func(context.Context) error { time.Sleep(900 * time.Millisecond); return nil }, "gossip: the AttemptTimeout of a service is unsuitable\" service=payments timeout=1s why="},
		"no answer":         {100 * time.Millisecond, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, "if the endpoint is up, the timeout is too short\" service=payments endpoint=eu timeout=1s"},
		"no answer, seldom": {2 * time.Second, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, "if the endpoint is up, the timeout is too short\" service=payments endpoint=eu timeout=1s"},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				f := &fleet{net: nettest.NewVirtual(1)}
				t.Cleanup(func() { f.close(t) })
				log := &lines{}
				m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
					Cluster: "test", Bind: "10.0.0.1:7960", AllowPlaintext: true, JoinTimeout: -1, Logger: slog.New(slog.NewTextHandler(log, nil)),
				})
				if err != nil {
					t.Fatal(err)
				}
				f.members = append(f.members, m)
				g, err := failover.New("payments", failover.Config{Cluster: m, Endpoints: []failover.Endpoint{{Name: "eu"}}, Retry: retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}})
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = g.Close() }()
				for end := time.Now().Add(40 * time.Second); time.Now().Before(end); time.Sleep(tt.every) {
					go func() {
						_ = g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error { return tt.call(ctx) })
					}()
				}
				time.Sleep(5 * time.Second)
				if log.count(tt.says) != 1 {
					t.Errorf("the log lacks %q:\n%s", tt.says, log)
				}
			})
		})
	}
}
