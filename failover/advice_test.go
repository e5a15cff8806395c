package failover_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// A call that the cluster throttles is refused at once if no other endpoint has capacity. The error
// reports the source and the age of the decision.
func TestThrottledCallIsRefusedAtOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a", "b")
		g := grouptest.New(t, c)
		a := grouptest.AllRejected
		a.AsOf, a.Evidence = clock.Now()-time.Second, inspect.Evidence{Aggregator: "m1", Reporters: 5}
		grouptest.Advise(s, "a", a)
		grouptest.Advise(s, "b", grouptest.AllRejected)
		went, err := call(t, g)
		var e *breaker.OpenError
		if len(went) > 0 || !errors.As(err, &e) {
			t.Fatalf("went to %q: %v", went, err)
		}
		if e.Source != inspect.SourceCluster || e.Endpoint != "a" || (e.Age-e.Waited.Duration).Round(time.Second) != time.Second || e.Evidence.Aggregator != "m1" {
			t.Errorf("the refusal is %+v", e)
		}
		grouptest.Advise(s, "a", grouptest.Healthy)
		wants(t, g, true, []string{"a"})
	})
}

// A retry never goes to an endpoint whose advice says that retries are off.
func TestRetryAvoidsEndpointsWithRetriesOff(t *testing.T) {
	c, s := grouptest.InCluster("a", "b", "c")
	g := grouptest.New(t, c)
	grouptest.Advise(s, "b", grouptest.RetriesOff)
	wants(t, g, true, []string{"a", "c"}, "a")
	grouptest.Advise(s, "c", grouptest.AllRejected)
	wants(t, g, false, []string{"a", "a", "a"}, "a")
	grouptest.Advise(s, "a", grouptest.RetriesOff)
	_, err := call(t, g, "a")
	var e *retry.Error
	var o *breaker.OpenError
	if !errors.As(err, &e) || e.Attempts != 1 || !errors.As(e.Stop, &o) || !o.Retry || o.Source != inspect.SourceCluster {
		t.Errorf("with retries off everywhere the error is %v", err)
	}
	if got := g.Explain().BudgetTokens; got > 0 {
		t.Errorf("the budget was not emptied: %v", got)
	}
}

// The same holds if the advice arrives while the retry waits.
func TestRetriesTurnedOffDuringTheWait(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a", "b", "c")
		siblings(&c)
		c.Retry.Hooks.Wait = func(context.Context, retry.Attempt, error, time.Duration) {
			grouptest.Advise(s, "b", grouptest.RetriesOff)
		}
		g := grouptest.New(t, c)
		var went []string
		err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if went = append(went, e.Name); e.Name == "a" {
				return grouptest.ErrDown
			}
			return nil
		})
		if err != nil || !slices.Equal(went, []string{"a", "c"}) {
			t.Errorf("went to %q: %v", went, err)
		}
	})
}

// The same holds for random advice, breakers and outcomes. Also, a call does not go to an
// endpoint twice while another one accepts retries.
func TestRetriesGoOnlyWhereAllowed(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		names := []string{"a", "b", "c", "d"}
		c, s := grouptest.InCluster(names...)
		c.Retry.MaxAttempts = 6
		g := grouptest.New(t, c)
		off := map[string]bool{}
		for _, n := range names {
			switch rapid.IntRange(0, 4).Draw(r, n) {
			case 0:
				grouptest.Advise(s, n, grouptest.RetriesOff)
				off[n] = true
			case 1:
				grouptest.Advise(s, n, grouptest.AllRejected)
				off[n] = true
			case 2:
				grouptest.Trip(g, n)
				off[n] = true
			}
		}
		down := rapid.SliceOf(rapid.SampledFrom(names)).Draw(r, "down")
		went, err := call(t, g, down...)
		seen := map[string]bool{}
		for i, n := range went {
			if i > 0 && off[n] {
				r.Fatalf("a retry went to %s: %q", n, went)
			}
			if seen[n] {
				for _, other := range names {
					if !off[other] && !seen[other] {
						r.Fatalf("%s was tried again before %s: %q", n, other, went)
					}
				}
			}
			seen[n] = true
		}
		if len(went) == 0 && !errors.Is(err, breaker.ErrOpen) {
			r.Fatalf("went nowhere: %v", err)
		}
	})
}

func TestNothingIsEarnedWhileRetriesAreOff(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a")
		c.Budget = retry.BudgetConfig{Ratio: 1, Burst: 10}
		g := grouptest.New(t, c)
		grouptest.Advise(s, "a", grouptest.RetriesOff)
		for range 20 {
			wants(t, g, true, []string{"a"})
		}
		if got := g.Explain().BudgetTokens; got != 0 {
			t.Errorf("%v tokens, want none", got)
		}
		grouptest.Advise(s, "a", grouptest.Healthy)
		wants(t, g, true, []string{"a"})
		if got := g.Explain().BudgetTokens; got != 1 {
			t.Errorf("%v tokens, want 1", got)
		}
	})
}

func TestExplain(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c, s := grouptest.InCluster("a", "b", "c", "d")
		c.Endpoints[0].Capacity = 50
		g := grouptest.New(t, c)
		grouptest.Trip(g, "b")
		a := model.Advice{AdmitRatio: model.RatioOf(.25), Mode: inspect.RetryNone, Source: inspect.SourceCluster, AsOf: clock.Now(), Evidence: inspect.Evidence{Aggregator: "m2"}}
		grouptest.Advise(s, "c", a)
		time.Sleep(3 * time.Second)
		if err := g.Drain("d"); err != nil {
			t.Fatal(err)
		}
		x := g.Explain()
		if x.Service != "svc" || g.Service() != "svc" || x.BudgetTokens != 0 || len(x.Endpoints) != 4 {
			t.Errorf("the explanation is %+v", x)
		}
		for i, want := range []struct {
			state   breaker.State
			source  inspect.Source
			phi     float64
			retries inspect.RetryMode
			age     time.Duration
			drained bool
		}{
			{breaker.Closed, inspect.SourceLocal, 1, inspect.RetryAll, 0, false},
			{breaker.Open, inspect.SourceLocal, 0, inspect.RetryNone, 3 * time.Second, false},
			{breaker.Dimmed, inspect.SourceCluster, a.AdmitRatio.Float(), inspect.RetryNone, 3 * time.Second, false},
			{breaker.Closed, inspect.SourceLocal, 1, inspect.RetryAll, 0, true},
		} {
			e := x.Endpoints[i]
			if e.State != want.state || e.Source != want.source || e.AdmitRatio != want.phi || e.Retries != want.retries || e.Age != want.age || e.Drained != want.drained {
				t.Errorf("endpoint %s is %+v", e.Name, e)
			}
		}
		if x.Endpoints[1].Evidence.Failures == 0 || x.Endpoints[2].Evidence.Aggregator != "m2" {
			t.Error("the explanation has lost the endpoint or the evidence")
		}
	})
}
