package peers

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/scenario"
)

// at returns the time that is the given seconds after the start.
func at(seconds float64) time.Duration {
	return sim.Start + time.Duration(seconds*float64(time.Second))
}

// serve records n outcomes at a host, regardless of which host the client selected.
func serve(c sim.Client, now time.Duration, host, n int, o sim.Outcome) {
	times(n, func() {
		a := &sim.Attempt{N: 1}
		c.Admit(now, a)
		a.Endpoint = host
		c.End(now, a, o, 0)
	})
}

// shunned returns the hosts that a client has ejected.
func shunned(c sim.Client, hosts int) (l []int) {
	for i := range hosts {
		if c.(sim.Ejector).Ejects(i) {
			l = append(l, i)
		}
	}
	return l
}

// TestRoundRobin checks that all pods get equal load, and that a failed call tries two others.
func TestRoundRobin(t *testing.T) {
	c := newRoundRobin(sim.Start, env(10))
	seen := map[int]int{}
	times(70, func() { seen[to(c, sim.Start, sim.OK)]++ })
	for host := range 10 {
		if seen[host] != 7 {
			t.Errorf("host %d got %d of 70 attempts", host, seen[host])
		}
	}
	a, went := &sim.Attempt{N: 1}, map[int]bool{}
	for again := true; again; a.N++ {
		c.Admit(sim.Start, a)
		went[a.Endpoint] = true
		times(9, func() { to(c, sim.Start, sim.OK) }) // The rotation returns to the same host.
		c.End(sim.Start, a, sim.Failed, 0)
		_, again = c.Retry(sim.Start, a, sim.Failed)
	}
	if len(went) != 3 || a.N != 4 {
		t.Errorf("a call that fails made %d attempts at %d hosts, want 3 at 3", a.N-1, len(went))
	}
}

// TestOutlying is the example in Envoy's successRateEjectionThreshold.
func TestOutlying(t *testing.T) {
	if got := outlying([]float64{.5, 1, 1, 1, 1}, 1.9); math.Abs(got-.52) > 1e-9 {
		t.Errorf("the threshold is %v, want .52", got)
	}
}

// newPodProxy returns an Envoy that sweeps at whole multiples of its interval.
func newPodProxy(r envoyRules, leastRequest bool) *envoy {
	c := newEnvoyPods(r, leastRequest)(sim.Start, env(10)).(*envoy)
	c.sweepAt = sim.Start + r.interval
	return c
}

// TestEnvoySuccessRate checks that a host with 50 % failures is ejected by the first sweep after an
// interval in which it and four others had 100 requests.
func TestEnvoySuccessRate(t *testing.T) {
	for _, tc := range []struct {
		hosts, requests int
		want            []int
	}{{5, 100, []int{0}}, {4, 100, nil}, {5, 98, nil}} {
		c := newPodProxy(envoyDefaults, false)
		for host := range tc.hosts {
			for range tc.requests / 2 {
				serve(c, at(1), host, 1, sim.OK)
				o := sim.OK
				if host == 0 {
					o = sim.Failed
				}
				serve(c, at(1), host, 1, o)
			}
		}
		if l := shunned(c, 10); len(l) > 0 {
			t.Errorf("%v ejected before the sweep", l)
		}
		to(c, at(10), sim.OK)
		if l := shunned(c, 10); !slices.Equal(l, tc.want) {
			t.Errorf("%d hosts with %d requests: %v ejected, want %v", tc.hosts, tc.requests, l, tc.want)
		}
	}
}

// TestEnvoyOfPods checks that by default one of ten hosts may be ejected, and that all hosts are
// used again if more than half are ejected.
func TestEnvoyOfPods(t *testing.T) {
	c := newPodProxy(envoyDefaults, false)
	serve(c, at(1), 3, 5, sim.Failed)
	serve(c, at(1), 4, 5, sim.Failed)
	if l := shunned(c, 10); !slices.Equal(l, []int{3}) {
		t.Errorf("%v ejected, want 3 alone", l)
	}
	times(100, func() {
		if to(c, at(2), sim.OK) == 3 {
			t.Fatal("an ejected host got an attempt")
		}
	})

	all := envoyDefaults
	all.maxEjected = 100
	c = newPodProxy(all, false)
	for host := range 6 {
		if l := shunned(c, 10); len(l) != host {
			t.Errorf("%v ejected, want %d hosts", l, host)
		}
		serve(c, at(1), host, 5, sim.Failed)
	}
	seen := map[int]bool{}
	times(10, func() { seen[to(c, at(2), sim.OK)] = true })
	if len(seen) != 10 || len(shunned(c, 10)) > 0 {
		t.Errorf("with 4 of 10 hosts in, %d are used, want all", len(seen))
	}
}

// TestEnvoyLeastRequest checks that a backlogged host gets a request only if both draws select it.
func TestEnvoyLeastRequest(t *testing.T) {
	c := newPodProxy(envoyDefaults, true)
	c.hosts[7].inFlight = 5
	n := 0
	times(10000, func() {
		if to(c, sim.Start, sim.OK) == 7 {
			n++
		}
	})
	if n < 60 || n > 140 {
		t.Errorf("the busy host got %d of 10000 attempts, want about 100", n)
	}
}

// TestA50 goes through the examples of both algorithms, with the defaults of the gRFC.
func TestA50(t *testing.T) {
	for _, tc := range []struct {
		name              string
		requests, failing int // requests at each of five hosts, and the failure percentage of the first
		want              []int
	}{
		{"half fail, of 100", 100, 50, []int{0}},
		{"half fail, but of 99", 99, 50, nil},
		{"86 % fail, of 50", 50, 86, []int{0}},
		{"84 % fail, of 50", 50, 84, nil},
		{"all fail, of 49", 49, 100, nil},
	} {
		c := newA50(a50Defaults)(sim.Start, env(10)).(*a50)
		c.sweepAt = at(10)
		for host := range 5 {
			bad := 0
			if host == 0 {
				bad = tc.requests * tc.failing / 100
			}
			serve(c, at(1), host, bad, sim.Failed)
			serve(c, at(1), host, tc.requests-bad, sim.OK)
		}
		to(c, at(9.9), sim.OK)
		if l := shunned(c, 10); len(l) > 0 {
			t.Errorf("%s: %v ejected before the interval was over", tc.name, l)
		}
		to(c, at(10), sim.OK)
		if l := shunned(c, 10); !slices.Equal(l, tc.want) {
			t.Errorf("%s: %v ejected, want %v", tc.name, l, tc.want)
		}
	}
}

// TestA50Returns checks that a host is ejected for 30 s, and for 60 s if it fails again at once. A
// second host is not ejected at the same time, because of the 10 % limit.
func TestA50Returns(t *testing.T) {
	c := newA50(a50Defaults)(sim.Start, env(10)).(*a50)
	c.sweepAt = at(10)
	fail := func(seconds float64) {
		for host := range 5 {
			o := sim.OK
			if host < 2 {
				o = sim.Failed
			}
			serve(c, at(seconds), host, 60, o)
		}
	}
	fail(5)
	for _, e := range []struct {
		seconds float64
		want    []int
	}{{10, []int{0}}, {40, []int{0}}, {50, nil}} { // It returns at the first sweep after more than 30 s.
		to(c, at(e.seconds), sim.OK)
		if l := shunned(c, 10); !slices.Equal(l, e.want) {
			t.Errorf("after %v s %v are out, want %v", e.seconds, l, e.want)
		}
	}
	fail(55)
	for _, e := range []struct {
		seconds float64
		want    []int
	}{{60, []int{0}}, {120, []int{0}}, {130, nil}} {
		to(c, at(e.seconds), sim.OK)
		if l := shunned(c, 10); !slices.Equal(l, e.want) {
			t.Errorf("after %v s %v are out, want %v", e.seconds, l, e.want)
		}
	}
}

// TestLinkerdAccrual checks that seven consecutive failures eject a pod, and that a single request
// probes it after each penalty. The penalty doubles from 1 s to 1 min, plus up to 50 % jitter.
func TestLinkerdAccrual(t *testing.T) {
	c := newLinkerd(linkerdDefaults)(sim.Start, env(1)).(*linkerd)
	admits := func(now time.Duration) bool { return c.Admit(now, &sim.Attempt{N: 1}) }
	fail := func(now time.Duration) { c.End(now, &sim.Attempt{N: 1}, sim.Failed, 0) }
	now := sim.Start
	serve(c, now, 0, 6, sim.Failed)
	serve(c, now, 0, 1, sim.OK)
	serve(c, now, 0, 6, sim.Failed)
	if !admits(now) {
		t.Fatal("shut out after six failures")
	}
	fail(now)
	for _, want := range []float64{1, 2, 4, 8, 16, 32, 60, 60} {
		penalty := time.Duration(want * float64(time.Second))
		if admits(now + penalty - 1) {
			t.Errorf("a request is let in before %v", penalty)
		}
		now += penalty * 3 / 2
		if !admits(now) || admits(now) {
			t.Errorf("after %v not exactly one request is let in", penalty*3/2)
		}
		fail(now)
	}
	now += 90 * time.Second
	admits(now)
	c.End(now, &sim.Attempt{N: 1}, sim.OK, 0)
	if !admits(now) || !admits(now) {
		t.Error("the pod is not back after a success")
	}
}

// TestLinkerdCost checks that a rise in latency counts immediately, and decays within about 10 s.
func TestLinkerdCost(t *testing.T) {
	c := newLinkerd(linkerdDefaults)(sim.Start, env(2)).(*linkerd)
	near := func(what string, got, want float64) {
		if math.Abs(got-want) > 1e-9 {
			t.Errorf("%s costs %v, want %v", what, got, want)
		}
	}
	near("an unknown pod", c.cost(sim.Start, 0), .03)
	c.pods[0].observe(sim.Start, 1)
	near("a slow answer", c.cost(sim.Start, 0), 1)
	c.pods[0].inFlight = 2
	near("two requests in flight", c.cost(sim.Start, 0), 3)
	near("10 s later", c.cost(at(10), 0), 3/math.E)
	for range 100 {
		if got := to(c, at(10), sim.OK); got != 1 {
			t.Fatal("of two pods the dearer one got a request")
		}
	}
}

// TestUnreached checks that a client with persistent connections resends an unsent request
// immediately, and skips the host until it may be redialled.
func TestUnreached(t *testing.T) {
	for name, again := range map[string]time.Duration{"grpc a50": time.Second, "linkerd": 100 * time.Millisecond} {
		var c sim.Client
		for _, s := range Pods() {
			if s.Name == name {
				c = s.New(sim.Start, env(3))
			}
		}
		a := &sim.Attempt{N: 1}
		c.Admit(sim.Start, a)
		gone := a.Endpoint
		a.Unreached = true
		c.End(sim.Start, a, sim.Failed, 0)
		if wait, ok := c.Retry(sim.Start, a, sim.Failed); wait != 0 || !ok {
			t.Errorf("%s: the next attempt is made after %v, %v; want at once", name, wait, ok)
		}
		a.N, a.Unreached = 2, false
		retries := 0
		for c.Admit(sim.Start, a); ; c.Admit(sim.Start, a) {
			c.End(sim.Start, a, sim.Failed, 0)
			if _, ok := c.Retry(sim.Start, a, sim.Failed); !ok {
				break
			}
			a.N++
			retries++
		}
		if retries != podRetries {
			t.Errorf("%s: %d retries besides, want %d", name, retries, podRetries)
		}
		visits := func(now time.Duration) (n int) {
			times(60, func() {
				if to(c, now, sim.OK) == gone {
					n++
				}
			})
			return n
		}
		if n := visits(sim.Start + again*3/4); n > 0 {
			t.Errorf("%s: %d requests go to a host that accepts no connection", name, n)
		}
		if visits(sim.Start+2*again) == 0 {
			t.Errorf("%s: the host is not dialled again", name)
		}
	}
}

// TestPodIncidents runs the pod incidents with 20 members, and checks the known behaviour of the
// strategies. A bad pod that is not ejected gets about a tenth of 300 calls per second, consecutive
// failures are detected within seconds, and retries cannot help if all pods are too slow.
func TestPodIncidents(t *testing.T) {
	type bounds struct {
		goodput, attempts [2]float64
	}
	ignored := bounds{[2]float64{.99, 1}, [2]float64{1500, 2200}}
	found := bounds{[2]float64{.99, 1}, [2]float64{20, 500}}
	overload := bounds{[2]float64{0, .45}, [2]float64{0, 0}}
	for _, tc := range []struct {
		strategies, scenarios string
		want                  bounds
	}{
		{"round robin,grpc a50", "P1,P2,P3,P4", ignored},
		{"envoy,envoy tuned,grpc a50 tuned,linkerd,linkerd tuned", "P1,P2,P3", found},
		{"envoy,linkerd", "P4", bounds{[2]float64{.99, 1}, [2]float64{700, 3500}}}, // Consecutive failures are rare.
		{"round robin", "P5", bounds{[2]float64{.85, .99}, [2]float64{5000, 9000}}},
		{"envoy tuned,linkerd", "P5", bounds{[2]float64{.99, 1}, [2]float64{50, 1000}}},
		{"round robin,envoy,envoy tuned,grpc a50,grpc a50 tuned,linkerd,linkerd tuned", "P6", overload},
	} {
		scenarios, err := scenario.Find(tc.scenarios)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range scenarios {
			for _, strategy := range Pods() {
				if !slices.Contains(strings.Split(tc.strategies, ","), strategy.Name) {
					continue
				}
				t.Run(fmt.Sprintf("%s/%s", s.ID, strategy.Name), func(t *testing.T) {
					t.Parallel()
					r := s.Run(scenario.Params{N: 20, Seed: 1, Strategy: strategy}).Pods
					t.Logf("goodput %.4f, p99 %.3f s, %d attempts", r.Goodput, r.P99, r.Attempts)
					if r.Goodput < tc.want.goodput[0] || r.Goodput > tc.want.goodput[1] {
						t.Errorf("goodput is %.4f, want %v", r.Goodput, tc.want.goodput)
					}
					if n := float64(r.Attempts); n < tc.want.attempts[0] || n > tc.want.attempts[1] {
						t.Errorf("%v attempts at the bad pods, want %v", n, tc.want.attempts)
					}
				})
			}
		}
	}
}
