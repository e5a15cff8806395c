package scenarios

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// These tests run real groups and real members in virtual time, and check what a fleet sends to a
// server that fails.

const (
	fleetRate    = 60 // calls a second of all replicas together
	fleetWarmUp  = 10 * time.Second
	fleetLatency = 30 * time.Millisecond
)

var errServer = errors.New("server error")

// serverFaults are what an attempt does while the server fails.
var serverFaults = map[string]func(context.Context) error{
	"error":     func(context.Context) error { return errServer },
	"permanent": func(context.Context) error { return retry.Permanent(errServer) },
	"503":       func(context.Context) error { return attempts.Mark{Unavailable: true}.On(errServer) },
	"refused":   func(context.Context) error { return &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED} },
	"hang":      func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
}

// fleetOperator is the key that signs overrides for the members of inVirtualFleet.
var fleetOperator = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// inVirtualFleet runs a test with n members that accept the overrides of fleetOperator.
func inVirtualFleet(t *testing.T, n int, test func(testing.TB, []*gossip.Cluster)) {
	operators := []ed25519.PublicKey{fleetOperator.Public().(ed25519.PublicKey)}
	live.InFleet(t, n, gossip.Config{Cluster: "fleet", Operators: operators}, test)
}

// fleetLoad makes Poisson calls through the groups of a fleet, and counts what reaches the server.
type fleetLoad struct {
	groups []*failover.Group
	random *rand.Rand
	fault  atomic.Pointer[func(context.Context) error] // nil while the server is healthy

	pending                          sync.WaitGroup
	requests, retries, calls, failed atomic.Int64
	lastTrouble                      atomic.Int64 // Unix nanoseconds at which the last failed or delayed call began
}

// newFleetLoad makes a group for each member. A nil member is a replica without a cluster.
func newFleetLoad(t testing.TB, members []*gossip.Cluster, c failover.Config) *fleetLoad {
	l := &fleetLoad{random: rand.New(rand.NewPCG(1, uint64(len(members))))}
	if c.Retry.AttemptTimeout = time.Second; c.Endpoints == nil {
		c.Endpoints = []failover.Endpoint{{Name: "a"}}
	}
	for _, c.Cluster = range members {
		g, err := failover.New("payments", c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		l.groups = append(l.groups, g)
	}
	return l
}

// run makes calls for d. It first resets the counts.
func (l *fleetLoad) run(d time.Duration) {
	for _, n := range []*atomic.Int64{&l.requests, &l.retries, &l.calls, &l.failed} {
		n.Store(0)
	}
	for range arrival.Poisson(context.Background(), l.random.ExpFloat64, fleetRate, d) {
		g := l.groups[l.random.IntN(len(l.groups))]
		l.pending.Go(func() { l.call(g) })
	}
}

func (l *fleetLoad) call(g *failover.Group) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	began, sent := time.Now(), 0
	l.calls.Add(1)
	err := g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
		l.requests.Add(1)
		if sent++; sent > 1 {
			l.retries.Add(1)
		}
		time.Sleep(fleetLatency)
		if f := l.fault.Load(); f != nil {
			return (*f)(ctx)
		}
		return nil
	})
	if err != nil {
		l.failed.Add(1)
	}
	if (err != nil || time.Since(began) > time.Second/2) && began.UnixNano() > l.lastTrouble.Load() {
		l.lastTrouble.Store(began.UnixNano())
	}
}

// outageLoad is what a fleet has sent during an outage of 20 s.
type outageLoad struct {
	first5s, retries int64
	probeRate        float64
	recovery         time.Duration
}

func (l *fleetLoad) outage(fault func(context.Context) error) (o outageLoad) {
	l.run(fleetWarmUp)
	l.fault.Store(&fault)
	l.run(5 * time.Second)
	o.first5s, o.retries = l.requests.Load(), l.retries.Load()
	l.run(15 * time.Second)
	o.probeRate, o.retries = float64(l.requests.Load())/15, o.retries+l.retries.Load()
	l.fault.Store(nil)
	back := time.Now()
	l.run(6 * time.Second)
	l.pending.Wait()
	o.recovery = max(time.Unix(0, l.lastTrouble.Load()).Sub(back), 0)
	return o
}

func fleetSizes() []int {
	if testenv.Slow() {
		return []int{3, 10, 30, 100}
	}
	return testenv.Size([]int{3}, []int{3, 16})
}

// hangOnNewConnection is a hang as the HTTP transport reports it if no stale connection can be the cause.
func hangOnNewConnection(ctx context.Context) error {
	<-ctx.Done()
	return attempts.Mark{Stalled: true}.On(ctx.Err())
}

func TestFleetSharesOutage(t *testing.T) {
	const (
		maxProbeRate = 4.5
		// A member bypasses the shared breaker while its timeouts may come from stale connections, and its
		// own recent calls suggest a nearly idle endpoint. With two calls a second, they do so by chance. The
		// limiters of a fleet tolerate 2 s of work in that case, and outageLoad.probeRate covers 15 s.
		maxBypassRate = float64(2*time.Second/fleetLatency) / 15
	)
	outages := map[string]struct {
		fault   func(context.Context) error
		maxRate float64
	}{
		"error":                   {serverFaults["error"], maxProbeRate},
		"permanent":               {serverFaults["permanent"], maxProbeRate},
		"503":                     {serverFaults["503"], maxProbeRate},
		"refused":                 {serverFaults["refused"], maxProbeRate},
		"hang on new connections": {hangOnNewConnection, maxProbeRate},
		"hang":                    {serverFaults["hang"], maxProbeRate + maxBypassRate},
	}
	for name, o := range outages {
		for _, n := range fleetSizes() {
			t.Run(fmt.Sprint(name, "/", n), func(t *testing.T) {
				inVirtualFleet(t, n, func(t testing.TB, members []*gossip.Cluster) {
					got := newFleetLoad(t, members, failover.Config{}).outage(o.fault)
					t.Logf("%+v", got)
					if got.first5s > 120 || got.probeRate > o.maxRate || got.retries > 50 || got.recovery > 3*time.Second {
						t.Errorf("got %+v, want at most 120 requests, then %.1f a second, 50 retries, and recovery in 3 s", got, o.maxRate)
					}
				})
			})
		}
	}
}

func TestFleetRetriesRandomFailures(t *testing.T) {
	for _, name := range []string{"error", "503"} {
		for _, n := range fleetSizes() {
			t.Run(fmt.Sprint(name, "/", n), func(t *testing.T) {
				inVirtualFleet(t, n, func(t testing.TB, members []*gossip.Cluster) {
					l := newFleetLoad(t, members, failover.Config{})
					l.run(fleetWarmUp)
					l.fault.Store(new(half(serverFaults[name])))
					l.run(time.Minute)
					l.pending.Wait()
					share := 1 - float64(l.failed.Load())/float64(l.calls.Load())
					t.Logf("%.4f", share)
					if share < 0.955 { // five attempts allow 0.969, and chance takes up to 0.012 of that
						t.Errorf("%.3f of the calls succeed while half of the attempts fail", share)
					}
				})
			})
		}
	}
}

// half returns a fault that affects half of the attempts, at random.
func half(fault func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if random.N(2) == 0 {
			return fault(ctx)
		}
		return nil
	}
}

func TestFleetKeepsHardLimits(t *testing.T) {
	const seconds = 30
	layouts := map[string][]failover.Endpoint{
		"one endpoint": {{Name: "a"}}, "siblings": {{Name: "a"}, {Name: "b"}, {Name: "c"}}, "standby": {{Name: "a"}, {Name: "b", Priority: 1}},
	}
	limits := map[string]struct {
		budget  retry.BudgetConfig
		allowed func(calls int64) float64
	}{
		"ratio":      {retry.BudgetConfig{Ratio: 0.1, Stipend: -1}, func(calls int64) float64 { return 0.1 * float64(calls) }},
		"per second": {retry.BudgetConfig{PerSecond: 15}, func(int64) float64 { return 15 * seconds }},
	}
	for layout, endpoints := range layouts {
		for name, limit := range limits {
			t.Run(name+"/"+layout, func(t *testing.T) {
				testenv.QuickSample(t, layout == "siblings" && name == "ratio")
				inVirtualFleet(t, 12, func(t testing.TB, members []*gossip.Cluster) {
					l := newFleetLoad(t, members, failover.Config{Endpoints: endpoints, Budget: limit.budget})
					l.run(fleetWarmUp)
					l.fault.Store(new(half(serverFaults["error"])))
					l.run(seconds * time.Second)
					got, allowed := float64(l.retries.Load()), limit.allowed(l.calls.Load())
					t.Logf("%v of %v", got, allowed)
					if got > allowed+20 || got < 0.8*allowed {
						t.Errorf("%v retries where many more are wanted; the limit is %.0f and one burst", got, allowed)
					}
					if f := diagnostics.Of(members[0]).Budgets()[0].Fleet; f.Members != len(members) || f.RetryRate == 0 || f.DenyRate == 0 {
						t.Errorf("the fleet's budget reads %+v", f)
					}
					l.pending.Wait()
				})
			})
		}
	}
}

func TestBrokenPathOpensNoOtherBreaker(t *testing.T) {
	inVirtualFleet(t, 5, func(t testing.TB, members []*gossip.Cluster) {
		broken, others := newFleetLoad(t, members[:1], failover.Config{}), newFleetLoad(t, members[1:], failover.Config{})
		broken.fault.Store(new(serverFaults["permanent"]))
		broken.run(fleetWarmUp) // the others are idle, so no success contradicts it
		for _, g := range others.groups {
			if e := g.Explain().Endpoints[0]; e.AdmitRatio != 1 {
				t.Errorf("one member's failures have restricted another: %+v", e)
			}
		}
		broken.pending.Wait()
	})
}

// A program that rides out a short outage with its own backoff must not lose calls by joining a
// cluster.
func TestBackoffOutlastsSharedOutage(t *testing.T) {
	inVirtualFleet(t, 10, func(t testing.TB, members []*gossip.Cluster) {
		l := newFleetLoad(t, members, failover.Config{Retry: retry.Policy{MaxAttempts: 6, BaseDelay: 2 * time.Second}})
		l.run(fleetWarmUp)
		l.fault.Store(new(serverFaults["error"]))
		l.run(2 * time.Second)
		calls, failed := l.calls.Load(), l.failed.Load()
		l.fault.Store(nil)
		l.run(10 * time.Second)
		l.pending.Wait()
		if failed += l.failed.Load(); failed > calls/4 {
			t.Errorf("%d calls failed, of %d that were made during the outage", failed, calls)
		}
	})
}

// A retry whose backoff ends after the shared breaker has opened is not sent. Its error must carry
// the cluster's evidence, like that of any other rejection.
func TestRetryStoppedBySharedBreakerIsExplained(t *testing.T) {
	inVirtualFleet(t, 10, func(t testing.TB, members []*gossip.Cluster) {
		var stopped, unexplained atomic.Int64
		hooks := retry.Hooks{CallEnd: func(_ context.Context, c retry.CallInfo) {
			if !errors.Is(c.Err, retry.ErrRetriesOff) {
				return
			}
			stopped.Add(1)
			if e, ok := errors.AsType[*breaker.OpenError](c.Err); !ok || e.Source != inspect.SourceCluster || e.Evidence.Outcomes == 0 {
				unexplained.Add(1)
			}
		}}
		newFleetLoad(t, members, failover.Config{Await: -1, Retry: retry.Policy{Hooks: hooks}}).outage(serverFaults["hang"])
		if stopped.Load() == 0 || unexplained.Load() > 0 {
			t.Errorf("%d calls ended with ErrRetriesOff, and %d of them without evidence; want some, and none without", stopped.Load(), unexplained.Load())
		}
	})
}
