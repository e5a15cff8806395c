package scenarios

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts/middleware"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// In a large fleet only some replicas announce a fault that all have. Any of them announces one that
// only it has.
func TestRootCausesInALargeFleet(t *testing.T) {
	testenv.ThoroughOnly(t)
	const replicas = 40
	live.InFleet(t, replicas, gossip.Config{Cluster: "shop", Program: "web"}, func(t testing.TB, members []*gossip.Cluster) {
		slices.SortFunc(members, func(a, b *gossip.Cluster) int { return strings.Compare(a.Health().Name, b.Health().Name) })
		var down, lastIsCutOff atomic.Bool
		ctx, stop := context.WithCancel(t.Context())
		var callers sync.WaitGroup
		defer callers.Wait()
		defer stop()
		for i, m := range members {
			g, err := failover.New("db", failover.Config{Cluster: m, Endpoints: grouptest.Named("only"), Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = g.Close() })
			serve := func(ctx context.Context, _ failover.Endpoint) error {
				switch {
				case down.Load():
					return grouptest.ErrDown
				case i == replicas-1 && lastIsCutOff.Load():
					return testbed.Sleep(ctx, time.Hour)
				}
				return testbed.Sleep(ctx, 10*time.Millisecond)
			}
			callers.Go(func() {
				for testbed.Sleep(ctx, 500*time.Millisecond) == nil {
					callers.Go(func() {
						ctx, cancel := context.WithTimeout(ctx, time.Second)
						defer cancel()
						_ = g.Do(ctx, serve)
					})
				}
			})
		}
		after := func(d time.Duration) []inspect.RootCause {
			time.Sleep(d)
			return members[0].Health().RootCauses
		}
		if all := after(10 * time.Second); all != nil {
			t.Errorf("a healthy fleet has the root causes %+v", all)
		}
		lastIsCutOff.Store(true)
		if all := after(15 * time.Second); len(all) != 1 || all[0].Kind != inspect.CulpritNetworkPath || all[0].Member != members[replicas-1].Health().Name {
			t.Errorf("with one replica cut off, the root causes are %+v", all)
		}
		lastIsCutOff.Store(false)
		if all := after(20 * time.Second); all != nil {
			t.Errorf("afterwards the root causes are %+v", all)
		}
		down.Store(true)
		// The second wave of 16 may begin before it has heard of the whole first one.
		if all := after(15 * time.Second); len(all) != 1 || all[0].Kind != inspect.CulpritService || all[0].Members < 16 || all[0].Members > 32 {
			t.Errorf("in an outage the root causes are %+v", all)
		}
	})
}

// A shop is a cluster of different programs, whose replicas call services until the test ends.
type shop struct {
	t       testing.TB
	members []*gossip.Cluster
}

func inShop(t *testing.T, test func(*shop)) {
	t.Helper()
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, func(t testing.TB) { test(&shop{t: t}) })
}

// start starts a replica that calls a service at an interval, with a deadline of a second.
func (s *shop) start(program, service string, interval time.Duration, serve func(context.Context) error) {
	config := gossip.Config{Cluster: "shop", Program: program}
	if len(s.members) > 0 {
		config.Seeds = []string{s.members[0].Addr()}
	}
	m := live.Join(s.t, 1, config)[0]
	s.members = append(s.members, m)
	g, err := failover.New(service, failover.Config{Cluster: m, Endpoints: grouptest.Named("only"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(s.t.Context())
	var calls sync.WaitGroup
	s.t.Cleanup(func() { stop(); calls.Wait(); _ = g.Close() })
	calls.Go(func() {
		for testbed.Sleep(ctx, interval) == nil {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_ = g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return serve(ctx) })
			})
		}
	})
}

// wants checks the root causes after some time. Each is given as its kind, its service and its program.
func (s *shop) wants(after time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(after)
	var got []string
	for _, c := range s.members[0].Health().RootCauses {
		got = append(got, strings.TrimSpace(string(c.Kind)+" "+c.Service+" "+c.Program))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		s.t.Errorf("the root causes are %q, want %q", got, want)
	}
}

func hangsIf(hangs *atomic.Bool) func(context.Context) error {
	return func(ctx context.Context) error {
		if hangs.Load() {
			return testbed.Sleep(ctx, time.Hour)
		}
		return testbed.Sleep(ctx, 10*time.Millisecond)
	}
}

// Verdicts are by program, so the only replica of one needs the word of the others.
func TestAReplicaThatAloneGetsNoResponseIsTheSuspect(t *testing.T) {
	inShop(t, func(s *shop) {
		var down, cutOff atomic.Bool
		s.start("web", "db", 100*time.Millisecond, hangsIf(&down))
		s.start("web", "db", 100*time.Millisecond, hangsIf(&down))
		s.start("reports", "db", 100*time.Millisecond, hangsIf(&cutOff))
		s.wants(10 * time.Second)
		cutOff.Store(true)
		s.wants(12*time.Second, "network_path db reports")
		if paths := s.members[2].Health().OwnPaths; len(paths) != 1 {
			s.t.Errorf("its broken paths are %q", paths)
		}
		down.Store(true)
		s.wants(12*time.Second, "service db")
	})
}

func TestAJobThatFloodsFromItsStartIsNamed(t *testing.T) {
	inShop(t, func(s *shop) {
		var server calltest.FIFOServer // It handles 100 requests a second.
		serve := func(ctx context.Context) error {
			return testbed.Sleep(ctx, server.Occupy(10*time.Millisecond))
		}
		s.start("web", "db", 100*time.Millisecond, serve)
		s.start("web", "db", 100*time.Millisecond, serve)
		s.wants(10 * time.Second)
		s.start("job", "db", 5*time.Millisecond, serve)
		s.wants(25*time.Second, "flood db job")
	})
}

func TestBackgroundCallsDoNotExcuseAServer(t *testing.T) {
	inShop(t, func(s *shop) {
		middleware.ServeInternal(s.t.Context()) // The process is a server.
		var hangs atomic.Bool
		hangs.Store(true)
		s.start("web", "orders", 100*time.Millisecond, hangsIf(&hangs))
		s.start("orders", "analytics", 100*time.Millisecond, hangsIf(&hangs))
		s.wants(10*time.Second, "service analytics", "service orders")
	})
}
