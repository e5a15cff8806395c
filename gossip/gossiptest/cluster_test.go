package gossiptest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
)

var errDown = errors.New("down")

// calls makes calls and returns how many of them succeeded, were refused by the cluster, and reached each endpoint.
func calls(t *testing.T, g *failover.Group, n int, fail string) (ok, refused int, at map[string]int) {
	t.Helper()
	at = map[string]int{}
	for range n {
		err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			at[e.Name]++
			if e.Name == fail {
				return errDown
			}
			return nil
		})
		var open *breaker.OpenError
		switch {
		case err == nil:
			ok++
		case errors.As(err, &open) && open.Source == inspect.SourceCluster:
			refused++
		}
	}
	return ok, refused, at
}

// TestCluster checks that groups follow the cluster's advice, and go back to normal.
func TestCluster(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cluster := gossiptest.New()
		group := func(endpoints ...failover.Endpoint) *failover.Group {
			g, err := failover.New("payments", failover.Config{Cluster: cluster, Zone: "eu", Endpoints: endpoints, Retry: retry.Policy{BaseDelay: time.Millisecond}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = g.Close() })
			return g
		}
		one := group(failover.Endpoint{Name: "eu"})
		cluster.Dim("payments", "eu", .25)
		if ok, refused, _ := calls(t, one, 1000, ""); ok < 200 || ok > 300 || ok+refused != 1000 {
			t.Errorf("dimmed to a quarter: %d succeed, %d are refused", ok, refused)
		}
		cluster.Dim("payments", "eu", 0)
		if ok, refused, _ := calls(t, one, 100, ""); ok > 0 || refused != 100 {
			t.Errorf("down: %d succeed, %d are refused", ok, refused)
		}
		two := group(failover.Endpoint{Name: "eu", Zone: "eu"}, failover.Endpoint{Name: "us", Zone: "us"})
		if ok, _, at := calls(t, two, 100, ""); ok != 100 || at["us"] != 100 {
			t.Errorf("down, and there is another one: %d succeed, %v", ok, at)
		}
		cluster.Well("payments", "eu")
		if ok, _, at := calls(t, two, 100, ""); ok != 100 || at["eu"] != 100 {
			t.Errorf("well again: %d succeed, %v", ok, at)
		}
		cluster.RetriesOff("payments", "eu")
		if _, _, at := calls(t, one, 5, "eu"); at["eu"] != 5 {
			t.Errorf("retries off: %v", at)
		}
		cluster.Well("payments", "eu")
		pods := group(failover.Endpoint{Name: "eu"}, failover.Endpoint{Name: "pod-2"})
		cluster.Avoid("payments", "pod-2", breaker.FaultHangs)
		if ok, _, at := calls(t, pods, 1000, ""); ok != 1000 || at["pod-2"] > 100 {
			t.Errorf("avoided: %d succeed, %v", ok, at)
		}
	})
}

// TestCallsWaitThroughAnOutage checks that only a call with WithFailFast fails at once.
func TestCallsWaitThroughAnOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		failFast    bool
		outage      time.Duration
		want        error
		least, most time.Duration
	}{
		"a short outage": {outage: 3 * time.Second, least: 3 * time.Second, most: 4 * time.Second},
		"a long one":     {outage: time.Hour, want: breaker.ErrOpen, least: 10 * time.Second, most: 11 * time.Second},
		"WithFailFast":   {failFast: true, outage: time.Hour, want: breaker.ErrOpen},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				cluster := gossiptest.For(t)
				g, err := failover.New("payments", failover.Config{Cluster: cluster, Endpoints: []failover.Endpoint{{Name: "eu"}}})
				if err != nil {
					t.Fatal(err)
				}
				defer g.Close()
				cluster.Dim("payments", "eu", 0)
				defer time.AfterFunc(tt.outage, func() { cluster.Well("payments", "eu") }).Stop()
				ctx, began := t.Context(), time.Now()
				if tt.failFast {
					ctx = retry.WithFailFast(ctx)
				}
				err = g.Do(ctx, func(context.Context, failover.Endpoint) error { return nil })
				if took := time.Since(began); !errors.Is(err, tt.want) || took < tt.least || took > tt.most {
					t.Errorf("the call ends with %v after %v, want %v after %v to %v", err, took, tt.want, tt.least, tt.most)
				}
			})
		})
	}
}

// TestAllEndpoints takes down a service whose endpoints have no names, like discovered ones.
func TestAllEndpoints(t *testing.T) { virtualtime.Test(t, testAllEndpoints) }

func testAllEndpoints(t *testing.T) {
	cluster := gossiptest.New()
	group := func(urls ...string) *failover.Group {
		var config failover.Config
		for _, url := range urls {
			config.Endpoints = append(config.Endpoints, failover.Endpoint{URL: url})
		}
		config.Cluster = cluster
		g, err := failover.New("payments", config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
		return g
	}
	known := group("http://10.0.0.1", "http://10.0.0.2")
	cluster.Dim("payments", "", 0)
	later := group("http://10.0.0.3")
	for _, g := range []*failover.Group{known, later} {
		if ok, refused, _ := calls(t, g, 10, ""); ok > 0 || refused != 10 {
			t.Errorf("down: %d succeed, %d are refused", ok, refused)
		}
	}
	cluster.Well("payments", "http://10.0.0.2")
	if ok, _, at := calls(t, known, 10, ""); ok != 10 || at["http://10.0.0.2"] != 10 {
		t.Errorf("one is well: %d succeed, %v", ok, at)
	}
	cluster.Well("payments", "")
	if ok, _, _ := calls(t, later, 10, ""); ok != 10 {
		t.Errorf("all are well: %d succeed", ok)
	}
}

// TestClasses checks that a checkout is admitted while its service is throttled, and that a
// suggestion is not.
func TestClasses(t *testing.T) {
	cluster := gossiptest.New()
	b := breaker.New("eu", breaker.Config{Service: "payments", Cluster: cluster})
	defer b.Close()
	for share, want := range map[float64][2]int{0: {0, 0}, .1: {100, 0}, .9: {100, 0}, 1: {100, 100}} {
		cluster.Dim("payments", "eu", share)
		var ran [2]int
		for i, class := range []priority.Class{priority.CriticalPlus, priority.Sheddable} {
			for range 100 {
				_ = b.Do(priority.With(t.Context(), class), func(context.Context) error { ran[i]++; return nil })
			}
		}
		if ran != want {
			t.Errorf("dimmed to %v: %v checkouts and suggestions of 100 each go, want %v", share, ran, want)
		}
	}
}

// TestRetries checks that the first calls of a test can all be retried, as without a cluster.
func TestRetries(t *testing.T) {
	budget := retry.NewBudget(retry.BudgetConfig{Service: "payments", Cluster: gossiptest.New()})
	for i := range 10 {
		n := 0
		err := retry.Do(t.Context(), retry.Policy{BaseDelay: -1, Budget: budget}, func(context.Context) error {
			if n++; n == 1 {
				return errDown
			}
			return nil
		})
		if err != nil {
			t.Errorf("call %d: %v", i, err)
		}
	}
}
