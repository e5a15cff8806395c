package guarantee_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/guarantee"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// lowTraffic is a service that each of n members calls once per second, so that they apply the
// cluster's admit ratio.
func lowTraffic(n int) []sim.ServiceConfig { return []sim.ServiceConfig{{Load: float64(n)}} }

// TestStall checks that all guarantees are kept during a long stall, with high and low traffic, and
// that each of them was checked.
func TestStall(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 3, 5, 12, 50} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			testenv.Sample(t, n <= 5)
			t.Parallel()
			seeds := uint64(20)
			switch {
			case !testenv.Slow() || testenv.RaceDetector:
				seeds = 2
			case n > 12:
				seeds = 5
			}
			for seed := range seeds {
				c := guarantee.New()
				config := sim.Config{Seed: seed, Members: n, Strategy: sim.Murmuration(sim.Options{}), Watch: c}
				if seed%2 == 0 {
					config.Services = lowTraffic(n)
				}
				w := sim.New(config)
				w.Run(10 * time.Second)
				w.Service(0).Servers[0].Stall()
				c.Down(w, 0, 0, true)
				w.Run(40 * time.Second)
				w.Service(0).Servers[0].Resume(w)
				c.Down(w, 0, 0, false)
				c.Mended(w)
				w.Run(90 * time.Second)
				c.Ended(w)
				if err := c.Err(); err != nil {
					t.Errorf("seed %d: %v", seed, err)
				}
				if seed > 0 {
					continue
				}
				t.Logf("%v, probes %.2f of what is meant by few", c.Checks(), c.Probes)
				for _, g := range guarantee.Guarantees() {
					if n == 1 && (g == "G3" || g == "G6") || g == "G4" || g == "G7" || g == "queue" { // no peers; verdicts stay fresh, so nothing fades; no spillover; no waiting
						continue
					}
					if c.Checks()[g] == 0 {
						t.Errorf("%s was not checked", g)
					}
				}
			}
		})
	}
}

// TestSpillover checks that the guarantees are kept while the endpoint of one of two zones stalls,
// and the other one lacks the capacity for all calls.
func TestSpillover(t *testing.T) {
	t.Parallel()
	for _, load := range []float64{100, 1000} {
		t.Run(fmt.Sprint(load), func(t *testing.T) {
			testenv.Sample(t, load == 1000)
			t.Parallel()
			c := guarantee.New()
			w := sim.New(sim.Config{Seed: 1, Members: 60, Zones: 2, Strategy: sim.Murmuration(sim.Options{}), Watch: c, Services: []sim.ServiceConfig{{
				Load: load, Servers: []sim.ServerConfig{{Capacity: load}, {Capacity: .6 * load, Zone: 1}},
			}}})
			w.Run(10 * time.Second)
			w.Service(0).Servers[0].Stall()
			c.Down(w, 0, 0, true)
			w.Run(time.Minute)
			if err := c.Err(); err != nil {
				t.Error(err)
			}
		})
	}
}

// rigged is a checker whose observations the test can falsify.
type rigged struct {
	*guarantee.Checker
	before func(*sim.World, *sim.Member) // runs before the checker sees a member's tick
}

func (r *rigged) Ticked(w *sim.World, m *sim.Member) {
	if r.before != nil {
		r.before(w, m)
	}
	r.Checker.Ticked(w, m)
}

// heedless is a client that also sends the attempts that its inner client refuses.
type heedless struct {
	sim.Client
	ours map[*sim.Attempt]bool
}

func (h *heedless) Admit(now time.Duration, a *sim.Attempt) bool {
	h.ours[a] = h.Client.Admit(now, a)
	return true
}

func (h *heedless) End(now time.Duration, a *sim.Attempt, o sim.Outcome, took time.Duration) {
	if h.ours[a] {
		h.Client.End(now, a, o, took)
	}
}

func (h *heedless) Retry(now time.Duration, a *sim.Attempt, o sim.Outcome) (time.Duration, bool) {
	if !h.ours[a] {
		return 0, false
	}
	return h.Client.Retry(now, a, o)
}

// timid is a client that always refuses one of four calls.
type timid struct {
	sim.Client
	calls int
}

func (s *timid) Admit(now time.Duration, a *sim.Attempt) bool {
	s.calls++
	return s.calls%4 > 0 && s.Client.Admit(now, a)
}

// oneOfThree lets a third of the requests fail.
func oneOfThree(w *sim.World) func(*sim.Member) sim.Fate {
	return func(*sim.Member) sim.Fate {
		if w.FaultRand().IntN(3) == 0 {
			return sim.Rejected
		}
		return sim.Queued
	}
}

// cutOff cuts a member off after a while.
func cutOff(w *sim.World, x *rigged) (far *sim.Member) {
	far = w.Members()[1]
	w.After(20*time.Second, func() {
		x.Disturbed(w)
		w.Split(func(m *sim.Member) bool { return m == far }, false)
	})
	return far
}

// injectVerdict delivers an aggregator's verdict to the checker, and not to the member's node.
func injectVerdict(t *testing.T, w *sim.World, x *rigged, member, agg *sim.Member, ratio model.Ratio) {
	t.Helper()
	state := wire.Throttled
	if ratio == model.AdmitAll {
		state = wire.Closed
	}
	data, err := wire.AppendVerdicts(nil, &wire.Verdicts{
		Origin: wire.Origin{Member: agg.Name, Incarnation: 1, Seq: 1 << 40},
		Rows:   []wire.VerdictRow{{Service: "svc", Endpoint: "a", Program: wire.ProgramOf(""), AdmitRatio: ratio, Mode: inspect.RetryAll, State: state}},
	})
	if err != nil {
		t.Fatal(err)
	}
	x.Delivered(w, member, data)
}

// injectRise shows the checker an aggregator that raises the admit ratio above the one in force.
func injectRise(t *testing.T, w *sim.World, x *rigged, from, to float64, why aggregator.Reason) {
	t.Helper()
	agg := w.Aggregators(0)[0]
	for _, other := range w.Aggregators(0)[1:] {
		injectVerdict(t, w, x, agg, other, model.RatioOf(from))
	}
	x.Decided(w, agg, &sim.Decision{
		Service: "svc", Endpoint: "a",
		Was: aggregator.Decision{AdmitRatio: model.RatioOf(from), State: wire.Throttled},
		Is:  aggregator.Decision{AdmitRatio: model.RatioOf(to), State: wire.Throttled, Demand: 800, Reason: why},
	})
}

// TestDetectsViolations checks that the checker detects a violated guarantee, and names it.
func TestDetectsViolations(t *testing.T) {
	t.Parallel()
	spender := sim.Murmuration(sim.Options{Rules: budget.Rules{Ratio: 4, Burst: 100}})
	careless := sim.Murmuration(sim.Options{})
	inner := careless.New
	careless.New = func(now time.Duration, e sim.Env) sim.Client {
		return &heedless{inner(now, e), map[*sim.Attempt]bool{}}
	}
	hesitant := sim.Murmuration(sim.Options{})
	hesitant.New = func(now time.Duration, e sim.Env) sim.Client { return &timid{Client: inner(now, e)} }
	for _, c := range []struct {
		name, want string
		strategy   sim.Strategy // default: ours
		rig        func(*testing.T, *sim.World, *rigged)
		down       bool // the server stalls, and the checker knows it
	}{
		{"nothing is wrong", "", sim.Strategy{}, func(*testing.T, *sim.World, *rigged) {}, false},
		{"nothing is wrong but the server", "", sim.Strategy{}, func(*testing.T, *sim.World, *rigged) {}, true},
		{"nothing is wrong but that one is cut off", "", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			cutOff(w, x)
			w.After(50*time.Second, func() {
				if n := x.Checks()["G4"]; n < 20 {
					t.Errorf("G4 was checked %d times", n)
				}
			})
		}, true},
		{"more retries than the budget allows", "G1", spender, func(t *testing.T, w *sim.World, x *rigged) {
			x.Unhealthy()
			w.Service(0).Servers[0].Fate = oneOfThree(w)
		}, false},
		{"advice that no aggregator has given", "G3", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			x.before = func(_ *sim.World, m *sim.Member) { m.Advice(0, 0).AdmitRatio = 1000 }
		}, false},
		{"advice that is laxer than two have given", "G3", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			x.before = func(_ *sim.World, m *sim.Member) { m.Advice(0, 0).Mode = inspect.RetryAll }
		}, true},
		{"advice that gives no reasons", "why", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			x.before = func(_ *sim.World, m *sim.Member) { m.Advice(0, 0).Evidence.Outcomes = 0 }
		}, true},
		{"a healthy endpoint is throttled while one lies", "G3", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			w.Members()[0].LieInReports(sim.Lies()[0].Report)
			w.Service(0).Servers[0].Stall() // the checker does not know it
		}, false},
		{"advice that does not fade", "G4", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			far := cutOff(w, x)
			x.before = func(_ *sim.World, m *sim.Member) {
				if m == far && w.Now() > sim.Start+57*time.Second {
					a := m.Advice(0, 0)
					a.AdmitRatio, a.Mode = model.RatioOf(3./800), inspect.RetryNone // the value that was held
				}
			}
		}, true},
		{"advice that fades too soon", "G4", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			far := cutOff(w, x)
			x.before = func(_ *sim.World, m *sim.Member) {
				if a := m.Advice(0, 0); m == far && a.FreshVerdicts < 2 && a.InForce() {
					a.AdmitRatio *= 2
				}
			}
		}, true},
		{"calls are refused though all is well", "harm", hesitant, func(*testing.T, *sim.World, *rigged) {}, false},
		{"first attempts that heed no advice", "G5", careless, func(*testing.T, *sim.World, *rigged) {}, true},
		{"admit ratio rises by leaps", "G6", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			injectRise(t, w, x, .3, .65, aggregator.Recovering)
		}, false},
		{"admit ratio rises at an unresponsive endpoint", "G6", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			injectRise(t, w, x, .01, .05, aggregator.Unresponsive)
		}, false},
		{"spillover continues at an overloaded endpoint", "G7", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			for _, m := range w.Members() {
				if a := m.Advice(0, 1); !m.Prefers(0, 1) {
					was := *a
					a.AdmitRatio, a.FreshVerdicts, a.Evidence.Latency, a.Evidence.Baseline = was.AdmitRatio/2, 3, time.Second, time.Millisecond
					for range 100 {
						x.Sent(w, m, 0, &sim.Attempt{N: 1, Endpoint: 1, Diverted: true})
					}
					*a = was
				}
			}
		}, false},
		{"a verdict that one of two nodes does not keep", "G8", sim.Strategy{}, func(t *testing.T, w *sim.World, x *rigged) {
			agg, member := w.Aggregators(0)[0], w.Members()[len(w.Members())/2]
			if agg == member {
				agg = w.Aggregators(0)[1]
			}
			injectVerdict(t, w, x, member, agg, model.AdmitAll)
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if c.strategy.New == nil {
				c.strategy = sim.Murmuration(sim.Options{})
			}
			x, services := &rigged{Checker: guarantee.New()}, lowTraffic(12)
			if c.want == "G7" {
				services[0].Servers = []sim.ServerConfig{{}, {Zone: 1}}
			}
			w := sim.New(sim.Config{Seed: 1, Members: 12, Strategy: c.strategy, Watch: x, Services: services})
			w.Run(10 * time.Second)
			if c.down {
				w.Service(0).Servers[0].Stall()
				x.Down(w, 0, 0, true)
				w.Run(8 * time.Second)
			}
			c.rig(t, w, x)
			w.Run(time.Minute)
			x.Ended(w)
			err := x.Err()
			var v *guarantee.ViolationError
			switch {
			case c.want == "" && err != nil:
				t.Errorf("%v, though nothing is wrong", err)
			case c.want != "" && (!errors.As(err, &v) || v.Guarantee != c.want):
				t.Errorf("%v, want %s violated", err, c.want)
			}
			t.Log(err)
		})
	}
}
