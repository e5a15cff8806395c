package scenarios

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"maps"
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
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// pairFleet is a fleet of replicas that call a primary and a standby, in virtual time.
type pairFleet struct {
	t        *testing.T
	net      *nettest.Virtual
	config   failover.ActivePassive
	operator ed25519.PrivateKey
	rate     float64 // calls a second of each replica; 0 means one call at a time, and -1 none
	alone    bool    // the replicas have no cluster
	replicas []*pairReplica

	blindChecks bool                // health checks always pass
	untimed     bool                // attempts have no timeout
	endpoints   []string            // of the replicas that start from now on, if not the usual ones
	spillover   []failover.Endpoint // if set, the groups have these endpoints and the default mode

	work sync.WaitGroup

	mu           sync.Mutex
	faults       map[string]func(context.Context) error // by endpoint
	firstFailure time.Time
	requests     map[string]int
	checkers     map[*pairReplica]bool
	lost         []error
}

type pairReplica struct {
	member   *gossip.Cluster
	group    *failover.Group
	stop     context.CancelFunc
	cutOff   atomic.Bool // it cannot reach the primary
	switches []time.Time // guarded by pairFleet.mu
}

func inPairFleet(t *testing.T, n int, f *pairFleet, test func(*testing.T, *pairFleet)) {
	if !f.alone {
		nettest.SkipUnderRace(t)
	}
	virtualtime.Test(t, func(t *testing.T) {
		f.t, f.net, f.checkers, f.requests = t, nettest.NewVirtual(1), map[*pairReplica]bool{}, map[string]int{}
		f.faults, f.operator = map[string]func(context.Context) error{}, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		defer func() {
			for _, r := range f.replicas {
				r.stop()
			}
			f.work.Wait()
			for _, r := range f.replicas {
				_, _ = r.group.Close(), r.member.Close()
			}
			time.Sleep(time.Minute) // memberlist's goroutines end when they time out
		}()
		for range n {
			f.start()
		}
		time.Sleep(6 * time.Second)
		test(t, f)
	})
}

// withChecks stands for the fleet's own health check in a configuration.
func withChecks(context.Context, failover.Endpoint) error { return nil }

// twoWay is the only mode that needs no health check.
var twoWay = failover.ActivePassive{TwoWay: true}

var pairPorts atomic.Int32

func (f *pairFleet) start() *pairReplica {
	r, config := new(pairReplica), f.config
	if !f.alone {
		c := gossip.Config{
			Cluster: "pair", Bind: fmt.Sprint("127.0.0.1:", 10_000+pairPorts.Add(1)%50_000), Logger: slog.New(slog.DiscardHandler),
			Operators: []ed25519.PublicKey{f.operator.Public().(ed25519.PublicKey)},
		}
		for _, other := range f.replicas[:min(len(f.replicas), 8)] {
			c.Seeds = append(c.Seeds, other.member.Addr())
		}
		var err error
		if r.member, err = gossip.Join(network.With(context.Background(), f.net.Open), c); err != nil {
			f.t.Fatal(err)
		}
	}
	if config.HealthCheck != nil && !f.blindChecks {
		config.HealthCheck = func(ctx context.Context, e failover.Endpoint) error { return f.serve(ctx, r, e, true) }
	}
	endpoints, mode := grouptest.Named("primary", "standby"), &config
	policy := withTimeout
	if f.untimed {
		policy = retry.Policy{}
	}
	if f.endpoints != nil {
		endpoints = grouptest.Named(f.endpoints...)
	}
	if f.spillover != nil {
		endpoints, mode = f.spillover, nil
	}
	var err error
	r.group, err = failover.New("db", failover.Config{
		Endpoints: endpoints, Cluster: r.member, ActivePassive: mode, Retry: policy,
		Hooks: failover.Hooks{Switched: func(failover.Active) { f.locked(func() { r.switches = append(r.switches, time.Now()) }) }},
	})
	if err != nil {
		f.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	r.stop, f.replicas = stop, append(f.replicas, r)
	call := func() {
		if err := doWithin(context.Background(), r.group, 10*time.Second, func(ctx context.Context, e failover.Endpoint) error { return f.serve(ctx, r, e, false) }); err != nil {
			f.locked(func() { f.lost = append(f.lost, err) })
		}
	}
	f.work.Go(func() {
		if f.rate < 0 {
			return // The test makes the calls itself.
		}
		if f.rate == 0 {
			for answerIn(ctx, 50*time.Millisecond, nil) == nil {
				call()
			}
			return
		}
		for range arrival.Poisson(ctx, random.ExpFloat64, f.rate, arrival.Forever) {
			f.work.Go(call)
		}
	})
	return r
}

func (f *pairFleet) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *pairFleet) serve(ctx context.Context, r *pairReplica, e failover.Endpoint, check bool) error {
	var fault func(context.Context) error
	f.locked(func() {
		if fault = f.faults[e.Name]; check {
			f.checkers[r] = true
		} else {
			f.requests[e.Name]++
		}
	})
	if r.cutOff.Load() && e.Name == "primary" {
		fault = refusesConnections
	}
	err := answerIn(ctx, 5*time.Millisecond, nil)
	if fault != nil {
		err = fault(ctx)
	}
	f.locked(func() {
		if err != nil && f.firstFailure.IsZero() {
			f.firstFailure = time.Now()
		}
	})
	return err
}

func (f *pairFleet) fail(endpoint string, fault func(context.Context) error) {
	f.locked(func() { f.faults[endpoint] = fault })
}

// wants checks that all replicas use an endpoint, and have switched the given number of times.
func (f *pairFleet) wants(endpoint string, switches int) {
	f.t.Helper()
	for i, r := range f.replicas {
		a, _ := r.group.Active()
		n := 0
		if f.locked(func() { n = len(r.switches) }); a.Endpoint != endpoint || switches >= 0 && n != switches {
			f.t.Fatalf("replica %d has switched %d times, and %v; want %d switches and %s", i, n, a, switches, endpoint)
		}
	}
}

// lastSwitch returns when the first and the last replica made their latest switch.
func (f *pairFleet) lastSwitch() (first, last time.Time) {
	var all []time.Time
	f.locked(func() {
		for _, r := range f.replicas {
			all = append(all, r.switches[len(r.switches)-1])
		}
	})
	return slices.MinFunc(all, time.Time.Compare), slices.MaxFunc(all, time.Time.Compare)
}

// onlyCalls checks that in the next seconds only one endpoint gets calls.
func (f *pairFleet) onlyCalls(endpoint string, d time.Duration) {
	f.t.Helper()
	f.locked(func() { clear(f.requests) })
	time.Sleep(d)
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.requests) != 1 || f.requests[endpoint] == 0 {
		f.t.Errorf("requests %v; want them all at %s", f.requests, endpoint)
	}
}

func (f *pairFleet) losesNoCall() {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.lost) > 0 {
		f.t.Errorf("%d calls were lost; the first: %v", len(f.lost), f.lost[0])
	}
}

func (f *pairFleet) order(kind inspect.OverrideKind, endpoint string, d time.Duration) {
	signed, err := gossip.SignOverride(f.operator, "pair", gossip.Override{
		Kind: kind, Service: "db", Endpoint: endpoint, Author: "test", Reason: "test", Issued: time.Now(), Expires: time.Now().Add(d),
	})
	if err == nil {
		_, err = f.replicas[0].member.PlaceOverride(signed)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *pairFleet) split(replicas ...*pairReplica) {
	var addrs []string
	for _, r := range replicas {
		addrs = append(addrs, r.member.Addr())
	}
	f.net.Split(addrs...)
}

func TestReplicasSwitchTogether(t *testing.T) {
	type fleet struct {
		n    int
		rate float64
	}
	fleets := []fleet{{1, 20}, {1, 0}, {3, 20}, {3, 0}, {12, 5}}
	if testenv.Slow() {
		fleets = append(fleets, fleet{100, 0.6})
	}
	for _, size := range fleets {
		for _, fault := range []string{"refused", "hang", "503", "error"} {
			t.Run(fmt.Sprintf("%s/%d/%v", fault, size.n, size.rate), func(t *testing.T) {
				testenv.QuickSample(t, size.n == 1 || size.n <= 3 && size.rate > 0)
				f := &pairFleet{rate: size.rate, alone: size.n == 1, config: failover.ActivePassive{HealthCheck: withChecks, FailbackAfter: 5 * time.Second}}
				inPairFleet(t, size.n, f, func(t *testing.T, f *pairFleet) {
					f.locked(func() { clear(f.checkers) })
					f.fail("primary", serverFaults[fault])
					time.Sleep(5 * time.Second)
					f.wants("standby", 1)
					first, last := f.lastSwitch()
					if took := last.Sub(f.firstFailure); took > 3*time.Second || last.Sub(first) > time.Second {
						t.Errorf("the switch took %v, and replicas were %v apart", took, last.Sub(first))
					}
					t.Logf("failover after %v, replicas %v apart", last.Sub(f.firstFailure), last.Sub(first))
					f.onlyCalls("standby", 5*time.Second)

					f.fail("primary", nil)
					back := time.Now()
					time.Sleep(9 * time.Second)
					f.wants("primary", 2)
					first, last = f.lastSwitch()
					if first.Sub(back) < 5*time.Second || last.Sub(back) > 8*time.Second || last.Sub(first) > time.Second {
						t.Errorf("the failback came %v to %v after the recovery", first.Sub(back), last.Sub(back))
					}
					f.onlyCalls("primary", 10*time.Second)
					f.losesNoCall()
					f.locked(func() {
						if len(f.checkers) > 3 {
							t.Errorf("%d replicas have run health checks", len(f.checkers))
						}
					})
				})
			})
		}
	}
}

// Callers that make few calls may have a second without a success by chance. Busy ones never
// switch.
func TestRandomErrorsRarelySwitch(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, rate := range []float64{0, 1, 20} {
		for _, n := range []int{1, 3} {
			config := failover.ActivePassive{HealthCheck: withChecks, FailbackAfter: time.Minute}
			inPairFleet(t, n, &pairFleet{rate: rate, alone: n == 1, config: config}, func(t *testing.T, f *pairFleet) {
				f.fail("primary", func(ctx context.Context) error {
					if random.Float64() < 0.3 {
						return serverFaults["503"](ctx)
					}
					return nil
				})
				time.Sleep(2 * time.Minute)
				f.locked(func() {
					if got := len(f.replicas[0].switches); got > 2 || got > 0 && rate == 20 {
						t.Errorf("%d replicas with %v calls a second have switched %d times", n, rate, got)
					}
				})
			})
		}
	}
}

func TestFlappingPrimaryIsLeftOnce(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, after := range []time.Duration{time.Second, 10 * time.Second} {
		inPairFleet(t, 3, &pairFleet{rate: 10, config: failover.ActivePassive{HealthCheck: withChecks, FailbackAfter: after}}, func(t *testing.T, f *pairFleet) {
			for range 30 {
				f.fail("primary", serverFaults["503"])
				time.Sleep(2 * time.Second)
				f.fail("primary", nil)
				time.Sleep(3 * time.Second)
			}
			if after > 3*time.Second {
				f.wants("standby", 1)
			} else {
				f.wants("standby", 3) // the relapse has raised the time before a failback
			}
			f.losesNoCall()
		})
	}
}

func TestSwitchesSlowDownWhileBothAreDown(t *testing.T) {
	for _, check := range []func(context.Context, failover.Endpoint) error{nil, withChecks} {
		inPairFleet(t, 3, &pairFleet{rate: 10, config: failover.ActivePassive{HealthCheck: check, TwoWay: check == nil}}, func(t *testing.T, f *pairFleet) {
			f.fail("standby", refusesConnections)
			time.Sleep(2 * time.Second)
			f.fail("primary", refusesConnections)
			time.Sleep(55 * time.Second)
			if check == nil {
				f.fail("primary", nil)
				time.Sleep(30 * time.Second)
				f.wants("primary", -1)
				if a, _ := f.replicas[0].group.Active(); a.Epoch > 14 {
					t.Errorf("the fleet has switched %d times", a.Epoch)
				}
				return
			}
			f.wants("primary", 0)
			f.fail("standby", nil)
			time.Sleep(3 * time.Second)
			f.wants("standby", 1)
		})
	}
}

func TestBrokenPathCausesNoSwitch(t *testing.T) {
	inPairFleet(t, 4, &pairFleet{rate: 5, config: twoWay}, func(t *testing.T, f *pairFleet) {
		odd := f.replicas[2]
		odd.cutOff.Store(true)
		time.Sleep(8 * time.Second)
		f.wants("primary", 0)
		if x := odd.group.Explain(); x.Active.Blocked != inspect.BlockedByOwnPath || !strings.Contains(x.String(), "own network path is broken") {
			t.Errorf("the replica says:\n%v", x)
		}
		// Once it loses its peers too, it switches by itself, and the others veto that later.
		f.split(odd)
		time.Sleep(40 * time.Second)
		if a, _ := odd.group.Active(); a.Endpoint != "standby" {
			t.Errorf("the replica that is cut off: %v", a)
		}
		f.split()
		time.Sleep(5 * time.Second)
		f.wants("primary", -1)
		f.locked(func() {
			if n := len(f.replicas[0].switches); n != 0 {
				t.Errorf("another replica has switched %d times", n)
			}
		})
	})
}

func TestChoiceSurvivesARollingRestart(t *testing.T) {
	inPairFleet(t, 3, &pairFleet{rate: 10, config: twoWay}, func(t *testing.T, f *pairFleet) {
		f.fail("primary", refusesConnections)
		time.Sleep(4 * time.Second)
		f.fail("primary", nil)
		was, _ := f.replicas[0].group.Active()
		f.locked(func() { clear(f.requests) })
		for range 6 {
			if a, _ := f.start().group.Active(); a.Endpoint != "standby" || a.Epoch != was.Epoch || a.Since.Sub(was.Since).Abs() > time.Second {
				t.Fatalf("a new replica begins with %v since %v; want %v since %v", a, a.Since, was, was.Since)
			}
			old := f.replicas[0]
			f.replicas = f.replicas[1:]
			old.stop()
			time.Sleep(time.Second)
			if err := errors.Join(old.group.Close(), old.member.Leave(context.Background()), old.member.Close()); err != nil {
				t.Fatal(err)
			}
		}
		f.wants("standby", 0)
		f.locked(func() {
			if f.requests["primary"] > 0 {
				t.Errorf("requests: %v", f.requests)
			}
		})
	})
}

func TestPartition(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, fleetSize := range []int{0, 7} {
		inPairFleet(t, 7, &pairFleet{rate: 10, config: failover.ActivePassive{FleetSize: fleetSize, HealthCheck: withChecks}}, func(t *testing.T, f *pairFleet) {
			minority := f.replicas[4:]
			f.split(minority...)
			for _, r := range minority {
				r.cutOff.Store(true)
			}
			time.Sleep(2 * time.Minute)
			a, _ := minority[0].group.Active()
			if switched := a.Endpoint == "standby"; switched != (fleetSize == 0) || !switched && a.Blocked != inspect.BlockedByMajority {
				t.Errorf("with a FleetSize of %d the minority says: %v", fleetSize, a)
			}
			f.split()
			for _, r := range minority {
				r.cutOff.Store(false)
			}
			time.Sleep(5 * time.Second)
			f.wants("primary", -1) // it has worked for the majority throughout
		})
	}
}

func TestOperatorsSwitchAndPin(t *testing.T) {
	inPairFleet(t, 3, &pairFleet{rate: 10, config: failover.ActivePassive{TwoWay: true}}, func(t *testing.T, f *pairFleet) {
		f.order(gossip.Prefer, "standby", 20*time.Second)
		time.Sleep(time.Second)
		f.wants("standby", 1)
		f.losesNoCall()
		f.fail("standby", refusesConnections)
		time.Sleep(5 * time.Second)
		f.wants("standby", 1)
		if a := diagnostics.Of(f.replicas[1].member).Active(); len(a) != 1 || !a[0].Pinned || a[0].Reason != inspect.SwitchOverride || a[0].Blocked != inspect.BlockedByOverride {
			t.Errorf("the cluster says %v", a)
		}
		f.fail("standby", nil)
		time.Sleep(20 * time.Second)
		f.wants("standby", 1) // the end of an override is no failback
		f.order(gossip.Drain, "standby", 5*time.Second)
		time.Sleep(10 * time.Second)
		f.wants("primary", 2)
		f.order(gossip.Freeze, "", 10*time.Second)
		time.Sleep(time.Second)
		f.fail("primary", refusesConnections)
		time.Sleep(6 * time.Second)
		f.wants("primary", 2)
		time.Sleep(6 * time.Second)
		f.wants("standby", 3)
	})
}

func TestReplacedGroupKeepsTheChoice(t *testing.T) {
	inPairFleet(t, 1, &pairFleet{rate: 10, config: twoWay}, func(t *testing.T, f *pairFleet) {
		f.fail("primary", refusesConnections)
		time.Sleep(3 * time.Second)
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("primary", "standby")})
		if _, ok := g.Active(); ok {
			t.Error("a group in the default mode has an active endpoint")
		}
		next, err := failover.New("db", failover.Config{Endpoints: grouptest.Named("primary", "standby"), Cluster: f.replicas[0].member, ActivePassive: &failover.ActivePassive{TwoWay: true}})
		if err != nil {
			t.Fatal(err)
		}
		defer next.Close()
		if a, _ := next.Active(); a.Endpoint != "standby" {
			t.Errorf("the new group begins with: %v", a)
		}
	})
}

func TestRoutesAndUpdatesFollowTheChoice(t *testing.T) {
	inPairFleet(t, 1, &pairFleet{rate: 10, alone: true, config: twoWay}, func(t *testing.T, f *pairFleet) {
		g := f.replicas[0].group
		reports := g.Route("reports")
		callsAt := func(want string) {
			t.Helper()
			got, err := failover.Value(t.Context(), reports, func(_ context.Context, e failover.Endpoint) (string, error) { return e.Name, nil })
			if got != want {
				t.Errorf("a call of a route goes to %q (%v); want %s", got, err, want)
			}
		}
		callsAt("primary")
		f.fail("primary", refusesConnections)
		time.Sleep(3 * time.Second)
		callsAt("standby")
		for _, update := range [][]string{{"third", "standby", "standby"}, {"third", "fourth", "third"}} {
			if err := g.Update(grouptest.Named(update[:2]...)); err != nil {
				t.Fatal(err)
			}
			callsAt(update[2])
		}
		time.Sleep(time.Second)
		f.wants("third", 2)
	})
}

func TestActivePassiveIsValidated(t *testing.T) {
	for want, p := range map[string]failover.ActivePassive{
		"FailbackAfter needs a HealthCheck": {FailbackAfter: time.Minute},
		"TwoWay contradicts OneWay; remove": {OneWay: true, TwoWay: true},
		"Grace is 1µs":                      {Grace: 1000},
		"without a Cluster":                 {FleetSize: 3},
	} {
		_, err := failover.New("db", failover.Config{Endpoints: grouptest.Named("a", "b"), ActivePassive: &p, Retry: retry.Policy{}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
}

// The pods behind the active name share the calls, and the loss of one of them is no reason to
// switch.
func TestEntriesMayBeDNSNames(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		dns := dnstest.Piped()
		dns.Set("eu.test.", "127.0.0.1", "127.0.0.2")
		dns.Set("us.test.", "127.0.1.1", "127.0.1.2")
		var down sync.Map
		serve := func(ctx context.Context, e failover.Endpoint) error {
			if _, ok := down.Load(e.Name); ok {
				return refusesConnections(ctx)
			}
			return nil
		}
		g := grouptest.New(t, failover.Config{
			DNS: dns.Resolver(), Retry: withTimeout, ActivePassive: &failover.ActivePassive{HealthCheck: serve, FailbackAfter: 3 * time.Second},
			Endpoints: []failover.Endpoint{{Name: "eu", URL: "dns+http://eu.test."}, {Name: "us", URL: "dns+http://us.test."}},
		})
		defer g.Close()
		servedBy := func(want ...string) {
			t.Helper()
			got := map[string]bool{}
			for i := range 300 {
				time.Sleep(50 * time.Millisecond)
				name := ""
				if err := doWithin(t.Context(), g, 10*time.Second, func(ctx context.Context, e failover.Endpoint) error {
					name = e.Name
					return serve(ctx, e)
				}); err != nil {
					t.Fatal(err)
				}
				if i >= 200 {
					got[name] = true
				}
			}
			if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, want) {
				t.Fatalf("the calls are served by %v; want %v", names, want)
			}
		}
		servedBy("127.0.0.1:80", "127.0.0.2:80")
		down.Store("127.0.0.1:80", true)
		servedBy("127.0.0.2:80")
		down.Store("127.0.0.2:80", true)
		servedBy("127.0.1.1:80", "127.0.1.2:80")
		down.Clear()
		servedBy("127.0.0.1:80", "127.0.0.2:80")
		if a, _ := g.Active(); a.Epoch != 2 || a.Reason != inspect.SwitchFailback {
			t.Errorf("want one failover and one failback: %+v", a)
		}
	})
}

func TestAttemptsWithoutATimeoutFollowAFailover(t *testing.T) {
	inPairFleet(t, 3, &pairFleet{rate: 10, untimed: true, config: twoWay}, func(t *testing.T, f *pairFleet) {
		f.fail("primary", serverFaults["hang"])
		time.Sleep(30 * time.Second)
		f.wants("standby", 1)
		f.losesNoCall()
	})
}

func TestForceOpenMovesTheFleet(t *testing.T) {
	inPairFleet(t, 3, &pairFleet{rate: 10, config: twoWay}, func(t *testing.T, f *pairFleet) {
		f.order(gossip.ForceOpen, "primary", time.Minute)
		time.Sleep(time.Second)
		f.wants("standby", 1)
		f.onlyCalls("standby", 5*time.Second)
	})
}

// During a rollout that swaps the ranks, the majority of the checkers decides.
func TestOppositeRankingsDoNotFlap(t *testing.T) {
	inPairFleet(t, 2, &pairFleet{rate: 10, config: failover.ActivePassive{HealthCheck: withChecks, FailbackAfter: 2 * time.Second}}, func(t *testing.T, f *pairFleet) {
		f.endpoints = []string{"standby", "primary"}
		f.start()
		time.Sleep(time.Minute)
		f.wants("primary", 0)
	})
}

func TestReplicaWithAnotherNameLeavesThePrimaryToo(t *testing.T) {
	inPairFleet(t, 2, &pairFleet{rate: 10, config: twoWay}, func(t *testing.T, f *pairFleet) {
		f.endpoints = []string{"primary", "replica"}
		f.order(gossip.Prefer, "standby", time.Minute)
		time.Sleep(time.Second)
		if a, _ := f.start().group.Active(); a.Endpoint != "replica" || a.Reason != inspect.SwitchUnknownEndpoint {
			t.Errorf("got %v", a)
		}
	})
}

func TestCheckThatMissesTheOutageDelaysTheFailback(t *testing.T) {
	inPairFleet(t, 3, &pairFleet{rate: 10, blindChecks: true, config: failover.ActivePassive{HealthCheck: withChecks, FailbackAfter: 2 * time.Second}}, func(t *testing.T, f *pairFleet) {
		f.fail("primary", serverFaults["503"])
		time.Sleep(55 * time.Second)
		f.wants("standby", 1)
	})
}

func TestSwitchAddsNoAttempt(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{
			Endpoints: grouptest.Named("primary", "standby"), ActivePassive: &failover.ActivePassive{TwoWay: true}, Retry: retry.Policy{MaxAttempts: 2, AttemptTimeout: time.Minute},
		})
		defer g.Close()
		runs := 0
		_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
			if runs++; runs == 2 {
				_ = g.Update(grouptest.Named("standby"))
			}
			return grouptest.ErrDown
		})
		if runs != 2 {
			t.Errorf("the function ran %d times", runs)
		}
	})
}
