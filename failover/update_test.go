package failover_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestUpdateKeepsBreakers(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b", "c"))
	grouptest.Trip(g, "a")
	grouptest.Trip(g, "b")
	// a moves to the end, b leaves, d joins.
	list := []failover.Endpoint{{Name: "c", URL: "http://c2"}, {Name: "d", Priority: 1}, {Name: "a", Priority: 2, Weight: 3}}
	if err := g.Update(list); err != nil {
		t.Fatal(err)
	}
	if !opened(t, g, "a") || opened(t, g, "d") || g.ConfiguredWeight("a") != 3 {
		t.Errorf("after the update: %+v", g.Explain().Endpoints)
	}
	_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
		if e.Name != "c" || e.URL != "http://c2" {
			t.Errorf("called %+v", e)
		}
		return nil
	})
	if err := g.Update(grouptest.Named("b")); err != nil || opened(t, g, "b") {
		t.Errorf("b came back as it was when it left: %v", err)
	}
}

func TestInvalidUpdateChangesNothing(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b"))
	for _, list := range [][]failover.Endpoint{nil, grouptest.Named("c", "c"), {{Name: "c", Weight: -1}}} {
		if err := g.Update(list); err == nil {
			t.Errorf("%v was taken", list)
		}
	}
	if got := len(g.Explain().Endpoints); got != 2 {
		t.Errorf("%d endpoints", got)
	}
	wants(t, g, true, []string{"a"})
}

func TestDrain(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b", "c"))
	if err := g.Drain("x"); err == nil || !strings.Contains(err.Error(), `"x"`) {
		t.Errorf("draining a stranger: %v", err)
	}
	for range 2 { // twice is no different
		if err := g.Drain("a"); err != nil {
			t.Fatal(err)
		}
	}
	wants(t, g, true, []string{"b"})
	wants(t, g, false, []string{"b", "c", "b"}, "b", "c")
	grouptest.Trip(g, "b")
	wants(t, g, true, []string{"c"})
	if err := g.Drain("b"); err != nil {
		t.Fatal(err)
	}
	if err := g.Drain("c"); err == nil {
		t.Error("the last endpoint was drained")
	}
	grouptest.Trip(g, "c")
	wants(t, g, false, nil) // a stays out of use
	if err := g.Update(grouptest.Named("a", "c")); err != nil || grouptest.State(t, g, "a").Drained {
		t.Errorf("an update did not end the drain: %v", err)
	}
}

// An in-flight call finishes at the endpoint where it began, even if the group is updated or
// closed.
func TestInFlightCallContinues(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a", "b"))
	err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
		if err := g.Update(grouptest.Named("c")); err != nil {
			t.Error(err)
		}
		_ = g.Close()
		if e.Name == "a" {
			return grouptest.ErrDown
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// A group occupies slots in the cluster for its current endpoints, and none once it is closed.
func TestEndpointsAreHeld(t *testing.T) {
	s := upstream.NewService("svc")
	c := grouptest.Quick("a", "b", "c")
	c.Cluster = clustertest.Of(s)
	g := grouptest.New(t, c)
	other := grouptest.New(t, failover.Config{Cluster: clustertest.Of(s), Endpoints: grouptest.Named("b")})
	holds := func(want ...string) {
		t.Helper()
		s.Forget(clock.Now())
		var got []string
		for _, e := range s.Endpoints() {
			got = append(got, e.Name())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q are held, want %q", got, want)
		}
	}
	if err := g.Drain("a"); err != nil {
		t.Fatal(err)
	}
	holds("a", "b", "c") // the drained endpoint too, since Explain still returns it
	if err := g.Update(grouptest.Named("c", "d")); err != nil {
		t.Fatal(err)
	}
	holds("b", "c", "d")
	_ = g.Close()
	if err := g.Update(grouptest.Named("e")); err != nil {
		t.Error(err)
	}
	holds("b")
	_ = other.Close()
	holds()
}

func TestClose(t *testing.T) {
	g := grouptest.New(t, grouptest.Quick("a"))
	for range 2 {
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
	if went, err := call(t, g); len(went) > 0 || !errors.Is(err, failover.ErrClosed) {
		t.Errorf("went to %q: %v", went, err)
	}
	if len(g.Explain().Endpoints) != 1 {
		t.Error("a closed group explains nothing")
	}
	g.Report("a", grouptest.ErrDown)
	g.Report("stranger", grouptest.ErrDown)
}

// All methods run at the same time, for the race detector.
func TestConcurrentUse(t *testing.T) {
	s := upstream.NewService("svc")
	c := grouptest.Quick("a", "b", "c")
	c.Cluster = clustertest.Of(s)
	c.Breaker.ConsecutiveFailures = 3
	c.Breaker.Hooks.StateChange = func(string, string, breaker.State, breaker.State) {}
	g := grouptest.New(t, c)
	lists := [][]failover.Endpoint{grouptest.Named("a", "b"), grouptest.Named("b", "c", "d"), grouptest.Named("a", "c")}
	advice := []model.Advice{grouptest.Healthy, grouptest.RetriesOff, {AdmitRatio: model.RatioOf(.5), Mode: inspect.RetryNone, Source: inspect.SourceCluster}}
	var wg sync.WaitGroup
	for w := range 4 {
		wg.Go(func() {
			for i := range 400 {
				_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					if (i+w)%3 == 0 {
						return grouptest.ErrDown
					}
					return nil
				})
			}
		})
	}
	wg.Go(func() {
		for i := range 200 {
			_ = g.Update(lists[i%len(lists)])
			_ = g.Drain("a")
			_ = g.Explain()
			g.Report("c", grouptest.ErrDown)
		}
	})
	wg.Go(func() {
		for i := range 200 {
			grouptest.Advise(s, []string{"a", "b", "c"}[i%3], advice[i/3%3])
			s.SetLoad(clock.Now(), 10, 3)
			for _, e := range s.Endpoints() {
				e.Sample()
			}
		}
	})
	wg.Wait()
	names := []string{}
	for _, e := range g.Explain().Endpoints {
		names = append(names, e.Name)
	}
	if !slices.Equal(names, []string{"b", "c", "d"}) { // the list of the last update
		t.Errorf("the endpoints are %q", names)
	}
}

// An endpoint that is being drained loses its calls gradually, by default over DefaultDrainOver.
func TestDrainIsGradual(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b")
		c.DrainOver = 0
		g := grouptest.New(t, c)
		share := func() float64 {
			const n = 1000
			at := 0
			for range n {
				went, err := call(t, g)
				if err != nil || len(went) != 1 {
					t.Fatalf("went to %q: %v", went, err)
				}
				if went[0] == "a" {
					at++
				}
			}
			return float64(at) / n
		}
		if err := g.Drain("a"); err != nil {
			t.Fatal(err)
		}
		if !grouptest.State(t, g, "a").Drained {
			t.Error("not told to be drained")
		}
		for tenths, want := range []float64{1, .9, .8, .7, .6, .5, .4, .3, .2, .1, 0, 0} {
			if got := share(); got < want-.08 || got > want+.08 {
				t.Errorf("after %d tenths of the time a has %.2f of the calls, want %.2f", tenths, got, want)
			}
			time.Sleep(failover.DefaultDrainOver / 10)
		}
		if err := g.Update(c.Endpoints); err != nil || share() != 1 {
			t.Errorf("a is not back: %v", err)
		}
	})
}

// Each endpoint is drained at its own pace. It does not lose its calls any sooner if it is
// drained again, or if another endpoint is being drained too.
func TestDrainsDoNotDisturbEachOther(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a", "b", "c")
		c.DrainOver = 10 * time.Second
		g := grouptest.New(t, c)
		wants := func(when string, want ...float64) {
			t.Helper()
			const n = 4000
			got := map[string]float64{}
			for range n {
				went, err := call(t, g)
				if err != nil || len(went) != 1 {
					t.Fatalf("%s: went to %q: %v", when, went, err)
				}
				got[went[0]] += 1. / n
			}
			for i, e := range []string{"a", "b", "c"} {
				if got[e] < want[i]-.05 || got[e] > want[i]+.05 {
					t.Errorf("%s: %s has %.2f of the calls, want %.2f", when, e, got[e], want[i])
				}
			}
		}
		drain := func(e string) {
			t.Helper()
			if err := g.Drain(e); err != nil {
				t.Fatal(err)
			}
		}
		drain("a")
		time.Sleep(4 * time.Second)
		wants("before", .6, .4, 0)
		drain("a")
		wants("drained again", .6, .4, 0)
		drain("b")
		wants("another is drained too", .6, .4, 0)
		time.Sleep(4 * time.Second)
		drain("a")
		wants("later", .2, .4, .4)
		time.Sleep(2 * time.Second)
		wants("the first is drained", 0, .4, .6)
		drain("a")
		time.Sleep(4 * time.Second)
		wants("both are", 0, 0, 1)
		// An endpoint that was removed and came back is in use, and can be drained again from the
		// start.
		for _, list := range [][]failover.Endpoint{c.Endpoints[1:], c.Endpoints} {
			if err := g.Update(list); err != nil {
				t.Fatal(err)
			}
		}
		wants("back", 1, 0, 0)
		drain("a")
		wants("drained anew", 1, 0, 0)
		time.Sleep(5 * time.Second)
		wants("half of it", .5, .5, 0)
		if err := g.Update(c.Endpoints); err != nil {
			t.Fatal(err)
		}
		wants("an update ends the drain", 1, 0, 0)
	})
}
