package scenarios

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// checkedPair is a primary and a standby whose health checks can fail while calls succeed.
type checkedPair struct {
	fault  atomic.Pointer[func(context.Context) error] // of the primary's checks
	checks atomic.Int32                                // of the primary

	mu    sync.Mutex
	lines []string
}

func (p *checkedPair) fail(fault func(context.Context) error) { p.fault.Store(&fault) }

func (p *checkedPair) config() failover.Config {
	return failover.Config{
		Endpoints: []failover.Endpoint{{Name: "primary"}, {Name: "standby", Priority: 1}}, Logger: p, Retry: withTimeout,
		HealthCheck: failover.HealthCheck{Check: func(ctx context.Context, e failover.Endpoint) error {
			if e.Name != "primary" {
				return nil
			}
			p.checks.Add(1)
			if fault := p.fault.Load(); fault != nil {
				return (*fault)(ctx)
			}
			return nil
		}},
	}
}

func (p *checkedPair) LogAttrs(_ context.Context, _ slog.Level, msg string, _ ...slog.Attr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, msg)
}

func (p *checkedPair) wantLogged(t *testing.T, text string) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if strings.Count(strings.Join(p.lines, "\n"), text) != 1 {
		t.Errorf("want %q once in %q", text, p.lines)
	}
}

// wantChecks lets time pass, and counts the checks of the primary.
func (p *checkedPair) wantChecks(t *testing.T, d time.Duration, want int32) {
	t.Helper()
	synctest.Wait()
	p.checks.Store(0)
	time.Sleep(d)
	if synctest.Wait(); p.checks.Load() != want {
		t.Errorf("%d checks in %v, want %d", p.checks.Load(), d, want)
	}
}

// checkedGroup returns a group that is closed with the test, which ends its checks.
func checkedGroup(t *testing.T, c failover.Config) *failover.Group {
	g := grouptest.New(t, c)
	t.Cleanup(func() { _ = g.Close() })
	return g
}

func wantFailingChecks(t *testing.T, g *failover.Group, want ...string) {
	t.Helper()
	synctest.Wait()
	if got := g.Explain().FailingChecks; !slices.EqualFunc(got, want, func(f failover.FailingCheck, name string) bool { return f.Endpoint == name }) {
		t.Errorf("failing checks: %v, want %v", got, want)
	}
}

func TestFailingCheckIsNoticedWithinTwoSeconds(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"refused": refusesConnections, "hangs": dropsRequests,
		"panics":              func(context.Context) error { panic("bug") },
		"exits":               func(context.Context) error { runtime.Goexit(); return nil },
		"ignores its context": func(context.Context) error { time.Sleep(3 * time.Second); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				p := new(checkedPair)
				g := checkedGroup(t, p.config())
				p.wantChecks(t, time.Second, 2)
				p.fail(fault) // just after a check, which is the worst case
				time.Sleep(1900 * time.Millisecond)
				wantFailingChecks(t, g.Route("reports"), "primary")
				if x := g.Explain().String(); !strings.Contains(x, "primary fails its health check: ") {
					t.Error(x)
				}
				p.fault.Store(nil)
				time.Sleep(3 * time.Second)
				wantFailingChecks(t, g)
				p.wantLogged(t, "primary fails its health check: ")
				p.wantLogged(t, "primary no longer fails")
			})
		})
	}
}

func TestOneTimedOutCheckCountsOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := new(checkedPair)
		p.fail(func(ctx context.Context) error {
			p.fault.Store(nil)
			defer time.Sleep(time.Millisecond)
			return dropsRequests(ctx)
		})
		g := checkedGroup(t, p.config())
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			wantFailingChecks(t, g)
		}
	})
}

func TestChecksFollowTheConfiguration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := new(checkedPair)
		p.fail(refusesConnections)
		c := p.config()
		c.HealthCheck.Interval = -1
		g := checkedGroup(t, c)
		every := func(d time.Duration) {
			c.HealthCheck.Interval = d
			if err := g.Reconfigure(c); err != nil {
				t.Fatal(err)
			}
		}
		p.wantChecks(t, time.Second, 0)
		every(0)
		p.wantChecks(t, time.Second, 2)
		every(2 * time.Second)
		wantFailingChecks(t, g, "primary")
		p.wantChecks(t, 4*time.Second, 2)

		c.Endpoints[0].URL = "another-server"
		if err := g.Update(c.Endpoints); err != nil {
			t.Fatal(err)
		}
		p.wantChecks(t, time.Second, 1)
		wantFailingChecks(t, g)
		time.Sleep(2 * time.Second)
		wantFailingChecks(t, g, "primary")

		every(-1)
		wantFailingChecks(t, g)
		p.wantChecks(t, 4*time.Second, 0)
		every(0)
		_ = g.Close()
		p.wantChecks(t, time.Second, 0)
	})
}

func TestDiscoveredEndpointsAreChecked(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := new(checkedPair)
		p.fail(refusesConnections)
		c := p.config()
		c.Endpoints = grouptest.Named("placeholder")
		c.Discover = failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) { return grouptest.Named("primary", "other"), nil })
		g := checkedGroup(t, c)
		time.Sleep(time.Second)
		wantFailingChecks(t, g, "primary")
	})
}

func TestHealthCheckIsValidated(t *testing.T) {
	for _, h := range []failover.HealthCheck{{Interval: 5}, {Timeout: 5}, {Timeout: -1}, {Port: -1}, {Port: 65536}} {
		if _, ok := errors.AsType[*failover.ConfigError](failover.Config{Endpoints: grouptest.Named("a"), HealthCheck: h}.Validate()); !ok {
			t.Errorf("%+v is accepted", h)
		}
	}
}

func TestCheckWithoutItsTransportIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := new(checkedPair)
		g := checkedGroup(t, failover.Config{Endpoints: grouptest.Named("a"), Logger: p, HealthCheck: failoverhttp.HealthCheck("/healthz")})
		time.Sleep(20 * time.Second)
		wantFailingChecks(t, g)
		p.wantLogged(t, "has no health checks")
	})
}

func TestSettingsWithoutACheckAreReported(t *testing.T) {
	for _, h := range []failover.HealthCheck{{Interval: time.Second}, {Timeout: time.Second}, {Port: 8081}} {
		p := new(checkedPair)
		checkedGroup(t, failover.Config{Endpoints: grouptest.Named("a"), Logger: p, HealthCheck: h})
		p.wantLogged(t, "has no health checks")
	}
}

func TestSwitchByACheckIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := new(checkedPair)
		c := p.config()
		c.ActivePassive = new(failover.ActivePassive)
		g := checkedGroup(t, c)
		time.Sleep(10 * time.Second)
		p.fail(refusesConnections)
		time.Sleep(2 * time.Minute)
		if a := g.Explain().Active; a.Endpoint != "standby" || a.Reason != inspect.SwitchFailure {
			t.Errorf("%v; want the standby because of a failure", a)
		}
		wantFailingChecks(t, g, "primary")
		p.wantLogged(t, "primary fails its health check")
		p.wantLogged(t, "standby is active")
	})
}

func TestActivePassiveUsesTheGroupsCheck(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := new(checkedPair)
		c := p.config()
		c.ActivePassive = &failover.ActivePassive{FailbackAfter: 4 * time.Second, CheckInterval: 2 * time.Second}
		g := checkedGroup(t, c)
		p.fail(refusesConnections)
		for _, want := range []string{"standby", "primary"} {
			p.wantChecks(t, 10*time.Second, 5)
			if a, _ := g.Active(); a.Endpoint != want {
				t.Errorf("%v; want %s", a, want)
			}
			p.fault.Store(nil)
		}
		p.wantLogged(t, "primary fails its health check")
	})
}

func TestFleetSharesHealthChecks(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, n := range []int{7, 100} {
		t.Run(fmt.Sprint(n, " replicas"), func(t *testing.T) {
			testenv.Sample(t, n < 100)
			testSharedChecks(t, n)
		})
	}
}

func testSharedChecks(t *testing.T, n int) {
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's goroutines end when they time out
		p, net := new(checkedPair), nettest.NewVirtual(1)
		var addrs []string
		start := func(c failover.Config) *failover.Group {
			member, err := gossip.Join(network.With(context.Background(), net.Open), gossip.Config{
				Cluster: "checks", Bind: fmt.Sprint("127.0.0.1:", 10_000+pairPorts.Add(1)%50_000), Seeds: addrs[:min(len(addrs), 8)], Logger: slog.New(slog.DiscardHandler),
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = member.Close() })
			c.Cluster, addrs = member, append(addrs, member.Addr())
			return checkedGroup(t, c)
		}
		var groups []*failover.Group
		for range n {
			groups = append(groups, start(p.config()))
		}
		unchecked := start(failover.Config{Endpoints: p.config().Endpoints})
		allFind := func(after time.Duration, failing ...string) {
			t.Helper()
			time.Sleep(after)
			for _, g := range groups {
				wantFailingChecks(t, g, failing...)
			}
		}
		allFind(time.Minute)
		p.wantChecks(t, 5*time.Second, 3*10)
		p.fail(dropsRequests)
		allFind(2*time.Second, "primary")
		wantFailingChecks(t, unchecked)

		// The checkers are replaced.
		groups = slices.DeleteFunc(groups, func(g *failover.Group) bool {
			return g.Explain().FailingChecks[0].Problem != "" && g.Close() == nil
		})
		allFind(10*time.Second, "primary")
		p.fault.Store(nil)
		allFind(2 * time.Second)
		p.wantChecks(t, 5*time.Second, 3*10)

		shadow := p.config()
		shadow.Shadow = true
		start(shadow)
		allFind(10 * time.Second)
		p.wantChecks(t, 5*time.Second, 4*10)

		net.Split(addrs[:n/2]...)
		p.fail(refusesConnections)
		allFind(12*time.Second, "primary")
	})
}
