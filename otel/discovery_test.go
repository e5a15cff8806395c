package otel_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/otel"
)

// lockedLog is a log destination that a test can read while it is written.
type lockedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedLog) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), s)
}

// discoveryOutage lets a resolver fail and recover in virtual time, and checks the metric and the
// log after each step.
func (l *lab) discoveryOutage(log *lockedLog, configure func(*failover.Config)) {
	const series = "discovery.failing{endpoint=Config.Discover service=svc}"
	var down atomic.Bool
	g := l.group(func(c *failover.Config) {
		configure(c)
		c.Discover = failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) {
			if down.Load() {
				return nil, errDown
			}
			return []failover.Endpoint{{Name: "a"}}, nil
		})
	}, "start")
	for i, step := range []struct {
		down                bool
		metric              string // the value and the unit
		warnings, recovered int
	}{{false, "0 1", 0, 0}, {true, "1 1", 1, 0}, {true, "1 1", 1, 0}, {false, "0 1", 1, 1}, {true, "1 1", 2, 1}} {
		down.Store(step.down)
		time.Sleep(20 * time.Second)
		l.wantMetric(series, step.metric)
		warnings, recovered := log.count("discovery is failing"), log.count("discovery works again")
		if warnings != step.warnings || recovered != step.recovered {
			l.tb.Errorf("step %d: %d warnings and %d recoveries, want %d and %d", i, warnings, recovered, step.warnings, step.recovered)
		}
	}
	_ = g.Close()
	l.wantMetric(series, "") // otherwise an alert would keep firing for a closed group
}

func TestDiscoveryOutageStandalone(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log := new(lockedLog)
		newLabWith(t, otel.WithFewMetrics()).discoveryOutage(log, func(c *failover.Config) {
			c.Logger = slog.New(slog.NewTextHandler(log, nil))
		})
	})
}

func TestDiscoveryOutageInCluster(t *testing.T) {
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, func(t testing.TB) {
		l, clusterLog, groupLog := newLab(t), new(lockedLog), new(lockedLog)
		member := live.Join(t, 1, gossip.Config{Cluster: "test", Hooks: l.Gossip(), Logger: slog.New(slog.NewTextHandler(clusterLog, nil))})[0]
		l.discoveryOutage(clusterLog, func(c *failover.Config) {
			c.Cluster, c.Logger = member, slog.New(slog.NewTextHandler(groupLog, nil))
		})
		if n := groupLog.count("\n"); n != 0 {
			t.Errorf("the group's own logger got %d lines", n)
		}
	})
}
