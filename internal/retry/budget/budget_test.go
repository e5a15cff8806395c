package budget_test

import (
	"cmp"
	"math"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const (
	all       = inspect.RetryAll
	ratioOnly = inspect.RetryRatio
	none      = inspect.RetryNone

	unlucky = 1 - 1e-9 // With this random number, only whole tokens pay for a retry.
)

// scene is a budget in the middle of a timeline, with its cluster.
type scene struct {
	t       *testing.T
	account *budget.Budget
	service *upstream.Service // nil: no cluster
	now     time.Duration
	out     []budget.Token // taken, and neither spent nor refunded
}

// joined returns the service as the interface that a budget uses; nil means that there is no
// cluster.
func joined(s *upstream.Service) coord.Service {
	if s == nil {
		return nil
	}
	return s
}

// act is what happens at a step of a timeline.
type act func(*scene)

func first(n int, m inspect.RetryMode) act {
	return func(s *scene) {
		for range n {
			s.account.FirstAttempt(s.now, m)
		}
	}
}

func take(m inspect.RetryMode, coin float64, want bool) act {
	return func(s *scene) {
		s.t.Helper()
		token, ok := s.account.Take(s.now, budget.Retry{Mode: m}, coin)
		if ok != want {
			s.t.Errorf("at %v: took a token: %v, want %v", s.now, ok, want)
		}
		if ok {
			s.out = append(s.out, token)
		}
	}
}

func back(s *scene) {
	last := len(s.out) - 1
	s.account.Refund(s.out[last])
	s.out = s.out[:last]
}

func load(rate uint64, members int) act {
	return func(s *scene) { s.service.SetLoad(s.now, rate, members) }
}

func advise(phi model.Ratio, m inspect.RetryMode) act {
	return func(s *scene) { s.service.Endpoint("a").Publish(model.Advice{AdmitRatio: phi, Mode: m}) }
}

func inTurn(acts ...act) act {
	return func(s *scene) {
		s.t.Helper()
		for _, do := range acts {
			do(s)
		}
	}
}

func nothing(*scene) {}

func TestBudgetTimelines(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	const least, most = budget.MinClusterBurst, budget.MaxClusterBurst
	type step struct {
		at     time.Duration
		do     act
		tokens float64 // expected balance after the step
		spent  float64 // expected number of spent tokens after the step
	}
	for _, tc := range []struct {
		name    string
		rules   budget.Rules
		cluster bool
		alone   bool // The member is the only one in its cluster.
		steps   []step
	}{
		{name: "alone", rules: budget.Rules{Burst: 10}, steps: []step{
			{0, nothing, 10, 0},
			{0, first(1, all), 10, 0}, // full
			{0, take(all, unlucky, true), 9, 1},
			{0, func(s *scene) { s.account.Refund(budget.Token{}) }, 9, 1}, // a retry that cost nothing
			{s, first(3, all), 9.3, 1},
			{time.Hour, take(all, unlucky, true), 8.3, 2}, // no base rate
		}},
		{name: "empty to start with, one at most", rules: budget.Rules{Burst: -1}, steps: []step{
			{0, take(all, 0, false), 0, 0},
			{0, first(4, all), .4, 0},
			{0, first(20, all), 1, 0},
			{0, take(all, unlucky, true), 0, 1},
		}},
		{name: "a coin, a debt, repaid first", rules: budget.Rules{Ratio: .125, Burst: -1}, steps: []step{
			{0, first(4, all), .5, 0},
			{0, take(all, .5, false), .5, 0}, // changes nothing
			{0, take(all, .49, true), -.5, 1},
			{0, take(all, 0, false), -.5, 1},
			{0, first(4, all), 0, 1},
			{0, take(all, 0, false), 0, 1},
			{0, first(1, all), .125, 1},
			{0, take(all, .12, true), -.875, 2},
		}},
		{name: "among many the burst follows the traffic", rules: budget.Rules{Ratio: 1}, cluster: true, steps: []step{
			{0, first(5, all), least, 0},
			{0, load(7, 300), least, 0},
			{s, first(5, all), most, 0},
			{2 * s, load(1, 300), most, 0},
			{2 * s, first(1, all), least, 0}, // capped
		}},
		{name: "elastic stipend", rules: budget.Rules{Ratio: -1, Burst: 5}, cluster: true, steps: []step{
			{0, take(all, unlucky, true), 4, 1},
			{0, load(100, 40), 4, 1},
			{4900 * ms, take(all, unlucky, true), 3, 2}, // still a new member
			{8900 * ms, take(all, unlucky, true), 3, 3}, // 10 / 40 a second
			{9 * s, load(100, 1), 3, 3},                 // The member has lost its peers, and keeps its share.
			{12900 * ms, take(all, unlucky, true), 3, 4},
			{13 * s, load(100, 80), 3, 4}, // More members have joined, so the share is smaller.
			{20900 * ms, take(all, unlucky, true), 3, 5},
			{time.Hour, take(all, unlucky, true), 4, 6}, // no more than the burst
		}},
		{name: "at most half one's own rate", rules: budget.Rules{Ratio: -1, Burst: 5}, cluster: true, steps: []step{
			{0, load(1, 5), 5, 0},
			{10 * s, take(all, unlucky, true), 4, 1},
			{11 * s, take(all, unlucky, true), 3.5, 2},
			{11 * s, load(0, 5), 3.5, 2},
			{21 * s, take(all, unlucky, true), 2.95, 3}, // seconds without a call count a tenth
		}},
		{name: "never had company", rules: budget.Rules{Ratio: -1, Burst: 5}, cluster: true, steps: []step{
			{0, load(100, 1), 5, 0},
			{time.Hour, take(all, unlucky, true), 4, 1},
			{2 * time.Hour, take(all, unlucky, true), 3, 2},
		}},
		{name: "a lone client until it has company", cluster: true, alone: true, steps: []step{
			{0, nothing, budget.DefaultBurst, 0},
			{0, take(all, unlucky, true), budget.DefaultBurst - 1, 1},
			{s, load(5, 1), budget.DefaultBurst - 1, 1},
			{time.Hour, first(1, all), budget.DefaultBurst - .9, 1},
			{time.Hour, load(5, 3), budget.DefaultBurst - .9, 1},
			{time.Hour, first(1, all), most, 1}, // The excess is discarded.
			{2 * time.Hour, load(5, 1), most, 1},
			{2 * time.Hour, take(all, unlucky, true), most - 1, 2}, // never again
			{2 * time.Hour, first(100, all), most, 2},
		}},
		{name: "alone, but others are promised", rules: budget.Rules{MaxMembers: 100}, cluster: true, alone: true, steps: []step{
			{0, nothing, least, 0},
			{s, first(100, all), least, 0},
		}},
		{name: "strict stipend", rules: budget.Rules{Ratio: -1, Burst: 5, BaseRate: 50, MaxMembers: 100}, cluster: true, steps: []step{
			{0, take(all, unlucky, true), 4, 1},
			{2 * s, take(all, unlucky, true), 4, 2}, // from the start, regardless of the cluster size
			{2 * s, load(100, 4), 4, 2},
			{8 * s, take(all, unlucky, true), 4, 3}, // 4 + 3, capped at 5
			{10 * s, take(all, unlucky, true), 4, 4},
		}},
		{name: "strict stipend, alone", rules: budget.Rules{Burst: -1, MaxMembers: 20}, steps: []step{
			{1 * s, take(all, .5, false), .5, 0},
			{1 * s, take(all, .49, true), -.5, 1},
			{2 * s, take(all, 0, false), 0, 1}, // the debt is repaid first
			{3 * s, take(all, unlucky, false), .5, 1},
			{60 * s, take(all, unlucky, true), 0, 2},
		}},
		{name: "no stipend", rules: budget.Rules{Burst: -1, BaseRate: -1, MaxMembers: 1}, steps: []step{
			{time.Hour, take(all, 0, false), 0, 0},
		}},
		{name: "the clock steps back", rules: budget.Rules{Burst: -1, MaxMembers: 20}, steps: []step{
			{time.Second, take(all, unlucky, false), .5, 0},
			{0, take(all, unlucky, false), .5, 0},
			{2 * s, take(all, unlucky, true), 0, 1},
		}},
		{name: "a ratio that a verdict asks for changes nothing", rules: budget.Rules{Burst: 2, MaxMembers: 1}, cluster: true, steps: []step{
			{0, take(all, unlucky, true), 1, 1},
			{0, advise(model.AdmitAll, ratioOnly), 1, 1}, // does not empty the bucket
			{s, first(1, ratioOnly), 1.1, 1},
			{s, take(ratioOnly, unlucky, true), 1, 2},
			{s + 50*ms, take(all, unlucky, true), .5, 3}, // the base rate continues
		}},
		{name: "emptied by a verdict", rules: budget.Rules{Ratio: 1, Burst: 50, MaxMembers: 1}, cluster: true, steps: []step{
			{0, take(all, unlucky, true), 49, 1},
			{60 * s, advise(model.AdmitAll, none), 0, 1},
			{61 * s, first(10, none), 0, 1}, // nothing is earned
			{61 * s, take(none, 0, false), 0, 1},
			{90 * s, advise(model.AdmitAll/2, none), 0, 1}, // the same incident
			{120 * s, first(1, none), 0, 1},
			{120 * s, advise(model.AdmitAll, all), 0, 1},
			{120 * s, first(3, all), 3, 1},
			{121 * s, take(all, unlucky, true), 12, 2}, // the base rate since then
			{122 * s, advise(model.AdmitAll/2, all), 0, 2},
			{123 * s, take(all, unlucky, true), 9, 3},
		}},
		{name: "emptied by whatever comes first after a verdict", rules: budget.Rules{Ratio: 1, Burst: 50, MaxMembers: 1}, cluster: true, steps: []step{
			{s, inTurn(advise(model.AdmitAll, none), advise(model.AdmitAll, all), first(1, all)), 1, 0},
			{2 * s, inTurn(advise(model.AdmitAll, none), advise(model.AdmitAll, all), take(all, unlucky, false)), 0, 0},
			{3 * s, inTurn(advise(model.AdmitAll, none), advise(model.AdmitAll, all), first(3, none)), 0, 0},
			{4 * s, take(all, unlucky, true), 9, 1}, // one second of the base rate
		}},
		{name: "a verdict forgives no debt", rules: budget.Rules{Burst: -1}, cluster: true, steps: []step{
			{0, first(5, all), .5, 0},
			{0, take(all, 0, true), -.5, 1},
			{0, advise(model.AdmitAll, none), -.5, 1},
			{0, advise(model.AdmitAll, all), -.5, 1},
			{0, first(5, all), 0, 1},
		}},
		{name: "what another endpoint's first try earns in trouble", rules: budget.Rules{Ratio: 1, Burst: 5}, cluster: true, steps: []step{
			{0, advise(model.AdmitAll, none), 0, 0},
			{0, first(2, all), 2, 0},
			{0, take(none, 0, false), 2, 0}, // no retry to the restricted endpoint
			{0, take(all, unlucky, true), 1, 1},
		}},
		{name: "given back", rules: budget.Rules{Ratio: 1, Burst: 3}, cluster: true, steps: []step{
			{0, take(all, unlucky, true), 2, 1},
			{0, back, 3, 0},
			{0, take(all, unlucky, true), 2, 1},
			{0, first(1, all), 3, 1},
			{0, back, 3, 0}, // no more than the burst
			{0, take(all, unlucky, true), 2, 1},
			{0, advise(model.AdmitAll, none), 0, 1},
			{0, back, 0, 1}, // discarded with the other tokens
		}},
		{name: "a debt given back", rules: budget.Rules{Burst: -1}, steps: []step{
			{0, first(5, all), .5, 0},
			{0, take(all, 0, true), -.5, 1},
			{0, back, .5, 0},
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := &scene{t: t}
			if tc.cluster {
				s.service = upstream.NewService("svc")
			}
			if tc.alone {
				s.service.ClusterSize().BeginStandalone()
			}
			tc.rules.Ratio, tc.rules.BaseRate = cmp.Or(tc.rules.Ratio, .1), cmp.Or(tc.rules.BaseRate, 10)
			s.account = budget.New(0, tc.rules, joined(s.service))
			for i, step := range tc.steps {
				s.now = step.at
				step.do(s)
				if got := s.account.Tokens(s.now); !near(got, step.tokens) {
					t.Errorf("step %d, at %v: %v tokens, want %v", i, step.at, got, step.tokens)
				}
				books := s.account.Totals()
				if got := books.Spent.Float(); got != step.spent {
					t.Errorf("step %d, at %v: %v spent, want %v", i, step.at, got, step.spent)
				}
				if got := books.Balance().Float(); !near(got, step.tokens) {
					t.Errorf("step %d, at %v: by the books there are %v tokens, want %v: %+v", i, step.at, got, step.tokens, books)
				}
			}
		})
	}
}

func near(a, b float64) bool { return math.Abs(a-b) < 1e-4 }

func TestBurst(t *testing.T) {
	for _, tc := range []struct {
		name    string
		burst   float64
		ratio   float64
		cluster bool
		shadow  bool
		rate    uint64
		start   float64
		full    float64
	}{
		{"alone", 0, 0, false, false, 0, budget.DefaultBurst, budget.DefaultBurst},
		{"cluster, where successes pay", 0, 0, true, false, 1000, budget.CreditBurst, budget.CreditBurst},
		{"cluster with a ratio", 0, .1, true, false, 0, budget.MinClusterBurst, budget.MaxClusterBurst},
		{"busy cluster with a ratio", 0, .1, true, false, 1000, budget.MinClusterBurst, budget.MaxClusterBurst},
		{"given", 3, 0, false, false, 0, 3, 3},
		{"given in a cluster", 5, 0, true, false, 1000, 5, 5},
		{"none", -1, 0, false, false, 0, 0, 1},
		{"none in a cluster", -1, 0, true, false, 1000, 0, 1},
		{"shadow mode with a ratio", 0, .1, true, true, 1000, budget.DefaultBurst, budget.DefaultBurst},
		{"next to none", 1e-9, 0, false, false, 0, 0, 0},
	} {
		var service *upstream.Service
		if tc.cluster {
			service = upstream.NewService("svc")
			service.SetLoad(0, tc.rate, 3)
			service.Shadow(upstream.ShadowByCluster, tc.shadow)
		}
		a := budget.New(0, budget.Rules{Burst: tc.burst, Ratio: tc.ratio}, joined(service))
		if got := a.Tokens(0); !near(got, tc.start) {
			t.Errorf("%s: starts with %v, want %v", tc.name, got, tc.start)
		}
		for range 1000 {
			a.FirstAttempt(0, all)
		}
		if got := a.Tokens(0); !near(got, tc.full) {
			t.Errorf("%s: is full with %v, want %v", tc.name, got, tc.full)
		}
	}
}

// TestLowTrafficMember has three members that each make a call every three seconds. If at most a
// third of the calls fail, each of those can be retried.
func TestLowTrafficMember(t *testing.T) {
	const s = time.Second
	service := upstream.NewService("svc")
	a := budget.New(0, budget.Rules{}, service)
	for at := s; at < 10*time.Minute; at += s {
		calls := uint64(0)
		if at%(3*s) == 0 {
			calls = 1
			a.FirstAttempt(at, all)
		}
		if at > time.Minute && at%(9*s) == 0 {
			if _, ok := a.Take(at, budget.Retry{Mode: all}, unlucky); !ok {
				t.Fatalf("at %v: no retry, with %v tokens", at, a.Tokens(at))
			}
		}
		service.SetLoad(at, calls, 3)
	}
}

func TestRatio(t *testing.T) {
	for _, tc := range []struct{ ratio, want float64 }{{0, budget.DefaultRatio}, {.25, .25}, {2, 2}, {-1, 0}, {math.Inf(-1), 0}} {
		a := budget.New(0, budget.Rules{Ratio: tc.ratio, Burst: 5}, nil)
		a.Take(0, budget.Retry{Mode: all}, unlucky)
		a.Take(0, budget.Retry{Mode: all}, unlucky)
		a.FirstAttempt(0, all)
		if got := a.Tokens(0) - 3; !near(got, tc.want) {
			t.Errorf("with a ratio of %v a first try earned %v, want %v", tc.ratio, got, tc.want)
		}
	}
}

// TestBudgetAllocatesNothing checks that neither a first attempt nor a retry allocates.
func TestBudgetAllocatesNothing(t *testing.T) {
	a := budget.New(0, budget.Rules{}, upstream.NewService("svc"))
	if n := testing.AllocsPerRun(100, func() {
		a.FirstAttempt(0, all)
		a.Success(false)
		if token, ok := a.Take(0, budget.Retry{Mode: all}, 0); ok {
			a.Refund(token)
		}
		a.FirstAttempt(0, none)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestElasticBaseRateInAPartition checks that in elastic mode the sides of a partition together
// keep to the base rate for ten minutes, and that each side gets all of it after that.
func TestElasticBaseRateInAPartition(t *testing.T) {
	const members, rate = 12, 1000
	services := make([]*upstream.Service, members)
	accounts := make([]*budget.Budget, members)
	for i := range services {
		services[i] = upstream.NewService("svc")
		accounts[i] = budget.New(0, budget.Rules{Ratio: -1, Burst: 100, BaseRate: 10}, services[i])
	}
	now := time.Duration(0)
	minted := func() (sum float64) {
		for _, a := range accounts {
			sum += a.Totals().Minted.Float()
		}
		return sum
	}
	run := func(d time.Duration, side int) float64 {
		before := minted()
		for end := now + d; now < end; {
			now += time.Second
			for i, a := range accounts {
				services[i].SetLoad(now, rate, side)
				for {
					if _, ok := a.Take(now, budget.Retry{Mode: all}, unlucky); !ok {
						break
					}
				}
			}
		}
		return (minted() - before) / d.Seconds()
	}
	run(time.Minute, members)
	for _, tc := range []struct {
		lasts       time.Duration
		side        int
		least, most float64 // tokens per second
	}{
		{5 * time.Minute, members, 9.9, 10.001},
		{10 * time.Minute, members / 2, 9.9, 10.001}, // two sides, which remember the full cluster size
		{10 * time.Minute, members / 2, 10, 20.001},
		{10 * time.Minute, members / 2, 19.9, 20.001},
		{5 * time.Minute, members, 9.9, 10.2}, // together again
	} {
		if got := run(tc.lasts, tc.side); got < tc.least || got > tc.most {
			t.Errorf("at %v, %d members a side: %.3f tokens a second, want %v to %v", now, tc.side, got, tc.least, tc.most)
		}
	}
}

func TestMaxAttempts(t *testing.T) {
	for _, tc := range []struct {
		configured, alone, cluster int
	}{{0, budget.DefaultMaxAttempts, budget.CreditMaxAttempts}, {1, 1, 1}, {7, 7, 7}, {-1, 1, 1}} {
		if got := budget.MaxAttempts(tc.configured, budget.New(0, budget.Rules{}, nil)); got != tc.alone {
			t.Errorf("with %d configured there are %d attempts, want %d", tc.configured, got, tc.alone)
		}
		if got := budget.MaxAttempts(tc.configured, budget.New(0, budget.Rules{}, upstream.NewService("svc"))); got != tc.cluster {
			t.Errorf("with %d configured there are %d attempts in a cluster, want %d", tc.configured, got, tc.cluster)
		}
	}
}

// TestNestedFirstAttempt checks that a first attempt within a retry costs a token, is never
// refused, and does not make the debt larger than a token.
func TestNestedFirstAttempt(t *testing.T) {
	a := budget.New(0, budget.Rules{Burst: 2}, nil)
	for _, want := range []budget.Tokens{budget.One, 0, -budget.One, -budget.One} {
		if a.NestedFirstAttempt(0, inspect.RetryAll); a.Balance() != want {
			t.Errorf("%v tokens are left, want %v", a.Balance().Float(), want.Float())
		}
	}
	if books := a.Totals(); books.Balance() != a.Balance() || books.Spent != 3*budget.One {
		t.Errorf("by the books %v are left, and %v were spent", books.Balance().Float(), books.Spent.Float())
	}
}
