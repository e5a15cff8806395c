package failover_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

func reconfigure(t *testing.T, g *failover.Group, c failover.Config) {
	t.Helper()
	if err := g.Reconfigure(c); err != nil {
		t.Fatal(err)
	}
}

// aloneAndInCluster runs a test in a synctest bubble, without a cluster and with one.
func aloneAndInCluster(t *testing.T, test func(*testing.T, failover.Cluster)) {
	t.Run("alone", func(t *testing.T) { virtualtime.Test(t, func(t *testing.T) { test(t, nil) }) })
	t.Run("cluster", func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) { test(t, clustertest.Of(upstream.NewService("svc"))) })
	})
}

func TestReconfigureChangesAttemptsAndTimeouts(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a")
		g := grouptest.New(t, c)
		defer g.Close()
		reports, other := g.Route("reports"), g.Route("other route")
		c.Retry.MaxAttempts, c.Retry.AttemptTimeout = 2, time.Second
		c.Routes = map[string]failover.Route{"reports": {MaxAttempts: 1, AttemptTimeout: time.Minute}, "new": {MaxAttempts: 3}}
		reconfigure(t, reports, c)
		c.Routes["new"] = failover.Route{} // The group has its own copy.

		for g, want := range map[*failover.Group]time.Duration{g: 2 * time.Second, other: 2 * time.Second, reports: time.Minute, g.Route("new"): 3 * time.Second} {
			var allowed time.Duration
			_ = g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
				deadline, _ := ctx.Deadline()
				allowed += time.Until(deadline)
				return grouptest.ErrDown
			})
			if allowed != want {
				t.Errorf("%s: the timeouts of all attempts add up to %v, want %v", g.Service(), allowed, want)
			}
		}
	})
}

func TestReconfigureLeavesCallsTheirPolicy(t *testing.T) {
	c := grouptest.Quick("a")
	g := grouptest.New(t, c)
	defer g.Close()
	c.Retry.MaxAttempts = 1
	attempts := 0
	_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
		attempts++
		reconfigure(t, g, c)
		return grouptest.ErrDown
	})
	if attempts != 3 {
		t.Errorf("the call made %d attempts, want 3", attempts)
	}
	wants(t, g, false, []string{"a"}, "a")
}

func TestReconfigureKeepsBreakersAndLatencies(t *testing.T) {
	aloneAndInCluster(t, func(t *testing.T, cluster failover.Cluster) {
		c := grouptest.Quick("a", "b")
		c.Cluster, c.Breaker = cluster, breaker.Config{ConsecutiveFailures: 100, MinRequests: -1, OpenTimeout: time.Hour}
		g := grouptest.New(t, c)
		defer g.Close()
		for range 50 {
			_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { time.Sleep(20 * time.Millisecond); return nil })
		}
		grouptest.Trip(g, "a") // These are ten failures, which are too few so far.
		latency := g.LatencyOf("a")

		c.Breaker.ConsecutiveFailures = 11
		reconfigure(t, g, c)
		if g.Report("a", grouptest.ErrDown); !opened(t, g, "a") {
			t.Fatal("the eleventh failure has not opened the breaker")
		}
		c.Endpoints, c.Retry.AttemptTimeout = grouptest.Quick("a", "c").Endpoints, time.Second
		reconfigure(t, g, c)
		time.Sleep(5 * time.Second)
		wants(t, g, true, []string{"c"})
		if got := g.LatencyOf("a"); got != latency || got == 0 {
			t.Errorf("the latency is %v, and was %v", got, latency)
		}

		c.Breaker.OpenTimeout = 2 * time.Second
		reconfigure(t, g, c)
		wants(t, g, true, []string{"a"}) // The shorter OpenTimeout has passed.
	})
}

func TestReconfigureKeepsTokens(t *testing.T) {
	aloneAndInCluster(t, func(t *testing.T, cluster failover.Cluster) {
		c := grouptest.Quick("a")
		c.Cluster, c.Budget = cluster, retry.BudgetConfig{Ratio: 0.5, Burst: 10, Stipend: -1}
		g := grouptest.New(t, c)
		defer g.Close()
		wants(t, g, false, []string{"a", "a", "a"}, "a")
		for _, step := range []struct{ ratio, burst, tokens float64 }{{0.25, 100, 8}, {1, 3, 3}, {0.5, 10, 3}} {
			c.Budget.Ratio, c.Budget.Burst = step.ratio, step.burst
			reconfigure(t, g, c)
			if x := g.Explain(); x.BudgetTokens != step.tokens || x.BudgetEarns != step.ratio {
				t.Errorf("%+v: the budget has %v tokens and earns %v", step, x.BudgetTokens, x.BudgetEarns)
			}
		}
	})
}

func TestReconfigureKeepsWaitingCalls(t *testing.T) {
	aloneAndInCluster(t, func(t *testing.T, cluster failover.Cluster) {
		c := failover.Config{Endpoints: grouptest.Named("a"), Cluster: cluster, Queue: failover.QueueConfig{MaxWait: time.Minute}}
		g := grouptest.New(t, c)
		defer g.Close()
		var up atomic.Bool
		do := func() error {
			return g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
				if up.Load() {
					return nil
				}
				return errUnreached
			})
		}
		var calls sync.WaitGroup
		for range 5 {
			calls.Go(func() {
				if err := do(); err != nil {
					t.Errorf("a waiting call has failed: %v", err)
				}
			})
		}
		synctest.Sleep(2 * time.Second)
		c.Queue.MaxCalls = 5
		reconfigure(t, g, c)
		if began := time.Now(); do() == nil || time.Since(began) > time.Second {
			t.Errorf("a call has waited for %v although the queue is full", time.Since(began))
		}
		c.Queue.MaxWait = -1
		reconfigure(t, g, c)
		time.Sleep(2 * time.Second)
		if synctest.Wait(); g.Explain().Waiting != 5 {
			t.Errorf("%d calls wait, want 5", g.Explain().Waiting)
		}
		up.Store(true)
		calls.Wait()
	})
}

func TestReconfigureKeepsDrainsOfTheSameEndpoints(t *testing.T) {
	c := grouptest.Quick("a", "b")
	g := grouptest.New(t, c)
	defer g.Close()
	if err := g.Drain("a"); err != nil {
		t.Fatal(err)
	}
	reconfigure(t, g, c)
	wants(t, g, true, []string{"b"})
	c.Endpoints[1].Name = "c" // The group must notice an edit of the slice that it was given.
	reconfigure(t, g, c)
	wants(t, g, true, []string{"a", "c"}, "a")
}

func TestReconfigureRefuses(t *testing.T) {
	for want, edit := range map[string]func(*failover.Config){
		"Policy.MaxDelay is -1ns":      func(c *failover.Config) { c.Retry.MaxDelay = -1 },
		"Endpoints has 0":              func(c *failover.Config) { c.Endpoints = nil },
		`Zone is "b" and was ""`:       func(c *failover.Config) { c.Zone = "b" },
		"Breaker.Window is 1s":         func(c *failover.Config) { c.Breaker.Window = time.Second },
		"Shadow is true":               func(c *failover.Config) { c.Shadow = true },
		"Subset is 3":                  func(c *failover.Config) { c.Subset = 3 },
		"Cluster differs":              func(c *failover.Config) { c.Cluster = clustertest.Of(upstream.NewService("svc")) },
		"ActivePassive differs":        func(c *failover.Config) { c.ActivePassive = &failover.ActivePassive{TwoWay: true} },
		"Retry.Retryable differs":      func(c *failover.Config) { c.Retry.Retryable = nil },
		"Retry.Budget differs":         func(c *failover.Config) { c.Retry.Budget = retry.NewBudget(retry.BudgetConfig{}) },
		"Hooks.Made differs":           func(c *failover.Config) { c.Hooks.Made = func(*failover.Group) {} },
		"Retry.Hedge would be":         func(c *failover.Config) { c.Retry.Hedge = nil },
		`Routes["r"].MaxAttempts woul`: func(c *failover.Config) { c.Routes = map[string]failover.Route{"r": {MaxAttempts: 1}} },
	} {
		c := grouptest.Quick("a", "b")
		c.Retry.Retryable, c.Retry.Hedge = func(error) bool { return true }, &retry.Hedge{Delay: time.Hour}
		g := grouptest.New(t, c)
		g.Route("r")
		reconfigure(t, g, c)
		c.Endpoints, c.Retry.MaxAttempts, c.Budget.Ratio = grouptest.Named("x", "y"), 2, 1
		edit(&c)
		if err := g.Reconfigure(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
		if went, _ := call(t, g, "a", "b"); len(went) < 3 || g.Explain().BudgetEarns != 10 {
			t.Errorf("%s: a part of the configuration was applied; the call went to %q", want, went)
		}
		g.Close()
	}

	c := grouptest.Quick("a", "b")
	c.Retry.Budget, c.ActivePassive = retry.NewBudget(retry.BudgetConfig{}), &failover.ActivePassive{TwoWay: true}
	g := grouptest.New(t, c)
	reconfigure(t, g, c)
	c.Budget.Ratio, c.ActivePassive.Grace = 1, time.Hour
	if err := g.Reconfigure(c); err == nil || !strings.Contains(err.Error(), "Budget cannot") || !strings.Contains(err.Error(), "ActivePassive.Grace is 1h") {
		t.Errorf("got %v, want errors for the budget and the grace period", err)
	}
	if g.Close(); !errors.Is(g.Reconfigure(c), failover.ErrClosed) {
		t.Error("a closed group does not return ErrClosed")
	}
}

func drawConfig(t *rapid.T) failover.Config {
	duration := rapid.SampledFrom([]time.Duration{0, time.Second, 2 * time.Second})
	number := rapid.SampledFrom([]float64{0, -1, 0.5, 5})
	count := rapid.SampledFrom([]int{0, 1, 30})
	return failover.Config{
		Endpoints: grouptest.Named("a", "b", "c")[:rapid.IntRange(1, 3).Draw(t, "endpoints")],
		DrainOver: duration.Draw(t, "drain"),
		Retry:     retry.Policy{MaxAttempts: count.Draw(t, "attempts"), AttemptTimeout: duration.Draw(t, "timeout"), MaxDelay: duration.Draw(t, "delay")},
		Budget:    retry.BudgetConfig{Ratio: number.Draw(t, "ratio"), Burst: number.Draw(t, "burst"), Stipend: number.Draw(t, "stipend"), PerSecond: number.Draw(t, "rate")},
		Breaker:   breaker.Config{MinRequests: count.Draw(t, "requests"), ConsecutiveFailures: count.Draw(t, "failures"), OpenTimeout: duration.Draw(t, "open")},
		Queue:     failover.QueueConfig{MaxWait: duration.Draw(t, "wait"), MaxCalls: count.Draw(t, "calls")},
	}
}

// Members compare these hashes, so a reconfigured replica must not seem to differ from a restarted
// one.
func TestReconfigureReportsThePolicyOfANewGroup(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		before, after := drawConfig(r), drawConfig(r)
		after.Endpoints = grouptest.Named("a", "b", "c")[:max(len(before.Endpoints), len(after.Endpoints))]
		running, restarted := upstream.NewService("svc"), upstream.NewService("svc")
		before.Cluster, after.Cluster = clustertest.Of(running), clustertest.Of(running)
		g := grouptest.New(t, before)
		defer g.Close()
		tokens := g.Explain().BudgetTokens
		if err := g.Reconfigure(after); err != nil {
			r.Fatal(err)
		}
		after.Cluster = clustertest.Of(restarted)
		defer grouptest.New(t, after).Close()
		if got, want := running.Policy().Hashes(), restarted.Policy().Hashes(); !reflect.DeepEqual(got, want) {
			r.Fatalf("the hashes are %+v, want %+v", got, want)
		}
		if got := g.Explain().BudgetTokens; got > tokens {
			r.Fatalf("the budget has grown from %v to %v tokens", tokens, got)
		}
	})
}

func TestReconfigureChangesTheLimitOfTheFleet(t *testing.T) {
	var budget *retry.Budget
	var groups []*failover.Group
	c := failover.Config{Endpoints: grouptest.Named("a"), Budget: retry.BudgetConfig{PerSecond: 50}}
	c.Budget.Hooks.Made = func(_ string, b *retry.Budget) { budget = b }
	members := live.Join(t, 3, gossip.Config{Cluster: "test", AllowPlaintext: true})
	for _, c.Cluster = range members {
		g := grouptest.New(t, c)
		defer g.Close()
		groups = append(groups, g)
	}
	for _, c.Budget.PerSecond = range []float64{50, 7} {
		for i, g := range groups {
			c.Cluster = members[i]
			reconfigure(t, g, c)
		}
		clustertest.Poll(t, "the aggregators to report the limit", func() bool {
			for _, g := range groups {
				wants(t, g, true, []string{"a"})
			}
			return budget.Stats().Fleet.PerSecond == c.Budget.PerSecond
		})
	}
}

// This test is mainly for the race detector. Real members read the budget and the breakers
// meanwhile.
func TestReconfigureDuringCalls(t *testing.T) {
	configs := rapid.Custom(drawConfig)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var all sync.WaitGroup
	for _, member := range append(live.Join(t, 2, gossip.Config{Cluster: "test", AllowPlaintext: true}), nil) {
		g := grouptest.New(t, failover.Config{Cluster: member})
		defer g.Close()
		for _, route := range []string{"", "", "r"} {
			all.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					_ = g.Route(route).Do(ctx, func(context.Context, failover.Endpoint) error {
						n++
						return []error{nil, grouptest.ErrDown, nil, errUnreached}[n%4]
					})
					g.Explain()
				}
			})
		}
		all.Go(func() {
			for seed := 0; ctx.Err() == nil; seed++ {
				c := configs.Example(seed)
				c.Cluster = member
				if err := g.Reconfigure(c); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}
