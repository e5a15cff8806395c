package failover_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// discoveryLog collects the log lines about endpoint discovery.
type discoveryLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *discoveryLog) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func (l *discoveryLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if strings.Contains(string(line), "endpoint discovery") {
		l.lines = append(l.lines, string(line))
	}
	return len(line), nil
}

// after advances the time of the bubble by d. It expects one new line that contains all the parts,
// or no new line if there are none.
func (l *discoveryLog) after(t *testing.T, d time.Duration, parts ...string) {
	t.Helper()
	synctest.Sleep(d)
	l.mu.Lock()
	defer l.mu.Unlock()
	if want := min(len(parts), 1); len(l.lines) != want {
		t.Fatalf("got %d new lines, want %d: %q", len(l.lines), want, l.lines)
	}
	for _, part := range parts {
		if !strings.Contains(l.lines[0], part) {
			t.Errorf("the line lacks %q: %s", part, l.lines[0])
		}
	}
	l.lines = nil
}

const (
	discoveryFailing   = `level=WARN msg="failover: endpoint discovery is failing" service=svc`
	discoveryRecovered = `level=INFO msg="failover: endpoint discovery works again" service=svc`
)

func TestDiscoveryLogsEachOutageOnce(t *testing.T) {
	for name, cluster := range map[string]func() failover.Cluster{
		"standalone":               func() failover.Cluster { return nil },
		"after a failed Join":      func() failover.Cluster { return (*gossip.Cluster)(nil) },
		"cluster without a logger": func() failover.Cluster { return gossiptest.New() },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				r, log := new(registry), new(discoveryLog)
				r.set(errors.New("403 Forbidden"))
				g := discovered(t, r, failover.Config{Cluster: cluster(), Logger: log.logger()})
				log.after(t, 4*time.Second)
				log.after(t, 6*time.Second, discoveryFailing, "lookup=Config.Discover", `error="403 Forbidden"`, "Config.Endpoints are used")
				r.set(errors.New("another error"))
				log.after(t, time.Hour)
				r.set(nil, "a", "b")
				log.after(t, 6*time.Second, discoveryRecovered, "failed_for=1h0m", "endpoints=2")
				log.after(t, time.Minute)

				r.set(nil)
				log.after(t, 16*time.Second, discoveryFailing, "the lookup found no endpoints", "the 2 found before are dropped within 30 s")
				_ = g.Close()
				log.after(t, time.Minute)
			})
		})
	}
}

func TestDiscoveryIgnoresShortOutages(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		log, lookups := new(discoveryLog), 0
		g := grouptest.New(t, failover.Config{Logger: log.logger(), Discover: failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) {
			if lookups++; lookups%4 != 0 {
				return nil, grouptest.ErrDown
			}
			return grouptest.Named("a"), nil
		})})
		defer g.Close()
		log.after(t, 10*time.Minute)
	})
}

func TestDiscoveryReportsHungResolver(t *testing.T) {
	for _, tc := range []struct {
		name, problem string
		obeysContext  bool
	}{
		{"obeys its context", "context deadline exceeded", true},
		{"ignores its context", "the lookup has not returned", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				log, back := new(discoveryLog), make(chan struct{})
				g := grouptest.New(t, failover.Config{Logger: log.logger(), Discover: failover.ResolverFunc(func(ctx context.Context) ([]failover.Endpoint, error) {
					if !tc.obeysContext {
						ctx = context.WithoutCancel(ctx)
					}
					select {
					case <-back:
						return grouptest.Named("a"), nil
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				})})
				defer g.Close()
				log.after(t, 12*time.Second, discoveryFailing, tc.problem)
				if l := g.Explain().Lookups[0]; l.Failing == nil || l.Failing.For != 12*time.Second {
					t.Errorf("Explain says %v, want a failure of 12 s", l)
				}
				log.after(t, time.Hour)
				close(back)
				log.after(t, 6*time.Second, discoveryRecovered)
			})
		})
	}
}

func TestDiscoveryLogsDNSOutage(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		dns, log := dnstest.Piped(), new(discoveryLog)
		dns.Set("a.test.", "127.0.0.1", "127.0.0.2")
		g := grouptest.New(t, failover.Config{Logger: log.logger(), DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: "dns+http://a.test."}}})
		defer g.Close()
		log.after(t, time.Minute)
		dns.Fail(true)
		log.after(t, 16*time.Second, discoveryFailing, "lookup=dns+http://a.test.", "the 2 found before stay in use")
		log.after(t, time.Minute)
		dns.Fail(false)
		log.after(t, 6*time.Second, discoveryRecovered, "endpoints=2")
	})
}

func TestAuthoritativeResolver(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const nextLookup = 6 * time.Second
		r, log := new(registry), new(discoveryLog)
		r.set(nil, strings.Fields("a b c d e f g h")...)
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("start"), Discover: failover.Authoritative(r), Logger: log.logger()})
		defer g.Close()
		in(t, g, 0, "a b c d e f g h")
		r.set(nil, strings.Fields("b c d e f g h i")...)
		in(t, g, nextLookup, "b c d e f g h i")
		r.set(nil, "b")
		in(t, g, nextLookup, "b")
		wants(t, g, true, []string{"b"})

		r.set(grouptest.ErrDown)
		log.after(t, time.Minute, discoveryFailing)
		in(t, g, 0, "b")
		r.set(nil, "b")
		log.after(t, nextLookup, discoveryRecovered)

		r.set(nil)
		in(t, g, nextLookup, "start")
		wants(t, g, true, []string{"start"})
		log.after(t, time.Minute, discoveryFailing, "the lookup found no endpoints", "Config.Endpoints are used")
		before := r.lookups()
		in(t, g, 100*time.Second, "start")
		if n := r.lookups() - before; n > 100/4 {
			t.Errorf("%d lookups in 100 s: empty answers have no backoff", n)
		}
		r.set(nil, "b", "c")
		in(t, g, nextLookup, "b c")
	})
	if failover.Authoritative(nil) != nil {
		t.Error("Authoritative(nil) is not nil")
	}
}
