package failover_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestOperatorRoutes checks that calls follow a routing override, and return when it ends.
func TestOperatorRoutes(t *testing.T) {
	svc := upstream.NewService("svc")
	c := grouptest.Quick("a", "b", "c")
	c.Cluster = clustertest.Of(svc)
	g := grouptest.New(t, c)
	wants(t, g, true, []string{"a"})
	grouptest.Advise(svc, "a", grouptest.Overridden(model.Overrides{Routing: grouptest.Override(inspect.Drain)}))
	wants(t, g, true, []string{"b"})
	if s := grouptest.State(t, g, "a"); !s.Drained || s.Routing == nil || s.Routing.Author != "ada" {
		t.Errorf("a: %+v", s)
	}
	grouptest.Advise(svc, "c", grouptest.Overridden(model.Overrides{Routing: grouptest.Override(inspect.Prefer)}))
	wants(t, g, true, []string{"c"})
	if err := g.Update(c.Endpoints); err != nil { // does not end the override
		t.Fatal(err)
	}
	wants(t, g, true, []string{"c"})
	grouptest.Advise(svc, "c", grouptest.Healthy)
	wants(t, g, true, []string{"b"})
	grouptest.Advise(svc, "a", grouptest.Healthy)
	if s := grouptest.State(t, g, "a"); s.Drained || s.Routing != nil {
		t.Errorf("a: %+v", s)
	}
	var said []string
	for _, d := range grouptest.Decisions(g) {
		if d.Routing != nil {
			said = append(said, d.Endpoint+" "+d.Routing.Kind.String())
		}
	}
	if !slices.Equal(said, []string{"a drain", "c prefer"}) {
		t.Errorf("the log says %q", said)
	}

	g2 := grouptest.New(t, c) // the override is older than the group
	grouptest.Advise(svc, "b", grouptest.Overridden(model.Overrides{Routing: grouptest.Override(inspect.Prefer)}))
	wants(t, g2, true, []string{"b"})
	if err := g.Close(); err != nil {
		t.Fatal(err)
	}
	grouptest.Advise(svc, "b", grouptest.Healthy)
	wants(t, g2, true, []string{"a"})
}

// TestOperatorDrainsAll checks that drain overrides are ignored if they would leave no endpoint,
// but that endpoints which the program itself has drained stay drained.
func TestOperatorDrainsAll(t *testing.T) {
	svc := upstream.NewService("svc")
	c := grouptest.Quick("a", "b", "c")
	c.Cluster = clustertest.Of(svc)
	g := grouptest.New(t, c)
	if err := g.Drain("a"); err != nil {
		t.Fatal(err)
	}
	drain := model.Overrides{Routing: grouptest.Override(inspect.Drain)}
	for _, e := range []string{"b", "c"} {
		grouptest.Advise(svc, e, drain.Apply(model.Advice{AdmitRatio: model.AdmitAll}, model.Advice{}, 0))
	}
	wants(t, g, true, []string{"b"})
	wants(t, g, true, []string{"b", "c"}, "b")
	if grouptest.State(t, g, "b").Drained || !grouptest.State(t, g, "a").Drained {
		t.Error("it says otherwise")
	}
}

// TestOverrideBeforeTheGroup checks that a new group follows an existing override from its first
// call.
func TestOverrideBeforeTheGroup(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		svc := upstream.NewService("svc")
		svc.BeginWith(func(e *upstream.Endpoint) model.Advice {
			var o model.Overrides
			if e.Name() == "a" {
				o.Routing = grouptest.Override(inspect.Drain)
			}
			return grouptest.Overridden(o)
		})
		c := grouptest.Quick("a", "b")
		c.Cluster, c.DrainOver = clustertest.Of(svc), 0
		g := grouptest.New(t, c)
		for range 100 {
			wants(t, g, true, []string{"b"})
		}
	})
}

// TestSiblingsOfAForcedOpen checks that the calls of an endpoint that an operator forces open go to
// its siblings at once, with or without a cluster.
func TestSiblingsOfAForcedOpen(t *testing.T) {
	svc := upstream.NewService("svc")
	c := grouptest.Quick("a", "b", "c")
	siblings(&c)
	c.Endpoints[2].Priority = 1
	c.Cluster = clustertest.Of(svc)
	g := grouptest.New(t, c)
	for _, e := range []string{"b", "c"} {
		grouptest.Advise(svc, e, grouptest.Healthy)
	}
	grouptest.Advise(svc, "a", grouptest.Overridden(model.Overrides{Admission: grouptest.Override(inspect.ForceOpen)}))
	for range 100 {
		wants(t, g, true, []string{"b"})
	}
}

// TestRetriesOffByOverride checks that an override can turn retries off. Failed calls still spill
// over if there is capacity, and the breaker of a standalone process decides as usual.
func TestRetriesOffByOverride(t *testing.T) {
	svc := upstream.NewService("svc")
	c := grouptest.Quick("a", "b")
	c.Cluster = clustertest.Of(svc)
	g := grouptest.New(t, c)
	off := model.Overrides{Retries: grouptest.Override(inspect.RetriesOff)}
	alone := func(endpoint string) {
		grouptest.Advise(svc, endpoint, off.Apply(model.Advice{AdmitRatio: model.AdmitAll}, model.Advice{}, clock.Now()))
	}
	alone("a")
	alone("b")
	went, err := call(t, g, "a", "b")
	var refused *breaker.OpenError
	if !slices.Equal(went, []string{"a", "b"}) || !errors.As(err, &refused) || !refused.Retry || refused.Source != inspect.SourceOperator || refused.Override.Kind != inspect.RetriesOff {
		t.Fatalf("went to %q: %v", went, err)
	}
	grouptest.Trip(g, "a")
	wants(t, g, true, []string{"b"}, "a")
	if s := grouptest.State(t, g, "a"); s.State != breaker.Open || s.Source != inspect.SourceLocal || s.Retries != inspect.RetryNone || s.Override == nil {
		t.Errorf("a: %+v", s)
	}
	grouptest.Advise(svc, "a", grouptest.Overridden(off))
	grouptest.Advise(svc, "b", off.Apply(grouptest.Healthy, model.Advice{}, clock.Now()))
	wants(t, grouptest.New(t, c), true, []string{"a", "b"}, "a")
}

// TestFreeze checks a freeze override while no verdict of the cluster is in force. Each process's
// breaker keeps its state: an open one refuses calls, and a closed one does not open.
func TestFreeze(t *testing.T) {
	svc := upstream.NewService("svc")
	c := grouptest.Quick("a", "b")
	c.Cluster = clustertest.Of(svc)
	g := grouptest.New(t, c)
	grouptest.Trip(g, "a")
	freeze := func(endpoint string) {
		alone := model.Advice{AdmitRatio: model.AdmitAll}
		o := model.Overrides{Admission: grouptest.Override(inspect.Freeze)}
		grouptest.Advise(svc, endpoint, o.Apply(alone, alone, clock.Now()))
	}
	freeze("a")
	freeze("b")
	wants(t, g, true, []string{"b"})
	for range 20 {
		wants(t, g, false, []string{"b", "b", "b"}, "b")
	}
	wants(t, g, true, []string{"b"})
	if a, b := grouptest.State(t, g, "a"), grouptest.State(t, g, "b"); a.State != breaker.Open || b.State != breaker.Closed || b.Override == nil {
		t.Errorf("a: %+v\nb: %+v", a, b)
	}
	for _, e := range []string{"a", "b"} {
		grouptest.Advise(svc, e, model.Advice{AdmitRatio: model.AdmitAll})
	}
	if a, b := grouptest.State(t, g, "a"), grouptest.State(t, g, "b"); a.State != breaker.Open || b.State != breaker.Closed {
		t.Errorf("afterwards a: %+v\nb: %+v", a, b)
	}
}

// TestOperatorDrainIsGradual checks that a drain override moves calls away over some seconds, and
// that they return as gradually.
func TestOperatorDrainIsGradual(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		svc := upstream.NewService("svc")
		c := grouptest.Quick("a", "b")
		c.Cluster, c.DrainOver = clustertest.Of(svc), 10*time.Second
		g := grouptest.New(t, c)
		at := func() (n int) {
			for range 1000 {
				if went, err := call(t, g); err == nil && went[0] == "a" {
					n++
				}
			}
			return n
		}
		for _, way := range []struct {
			advice model.Advice
			want   []int
		}{
			{grouptest.Overridden(model.Overrides{Routing: grouptest.Override(inspect.Drain)}), []int{1000, 750, 500, 250, 0}},
			{grouptest.Healthy, []int{0, 250, 500, 750, 1000}},
		} {
			grouptest.Advise(svc, "a", way.advice)
			for i, want := range way.want {
				if n := at(); n < want-80 || n > want+80 {
					t.Errorf("%d of 1000 calls go to a after %d quarters, want %d", n, i, want)
				}
				time.Sleep(2500 * time.Millisecond)
			}
		}
	})
}

// TestOperatorForcesOpen checks that the calls of an endpoint which an operator forces open go to
// the next endpoint. If that is forced open too, the refusal names the operator and the reason.
func TestOperatorForcesOpen(t *testing.T) {
	svc := upstream.NewService("svc")
	c := grouptest.Quick("a", "b")
	c.Cluster = clustertest.Of(svc)
	g := grouptest.New(t, c)
	open := model.Overrides{Admission: grouptest.Override(inspect.ForceOpen)}
	grouptest.Advise(svc, "a", open.Apply(model.Advice{AdmitRatio: model.AdmitAll}, model.Advice{}, clock.Now()))
	wants(t, g, true, []string{"b"})
	grouptest.Advise(svc, "a", grouptest.Overridden(open))
	grouptest.Advise(svc, "b", grouptest.Overridden(open))
	_, err := call(t, g)
	var refused *breaker.OpenError
	if !errors.As(err, &refused) || refused.Source != inspect.SourceOperator || refused.Override.Author != "ada" || refused.Age < 0 {
		t.Fatalf("%+v", err)
	}
	for _, part := range []string{"operator", "force-open", "ada", "the deploy went wrong", "svc/a"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is not in: %v", part, err)
		}
	}
	if s := grouptest.State(t, g, "a"); s.State != breaker.Open || s.Override == nil || s.Source != inspect.SourceOperator {
		t.Errorf("a: %+v", s)
	}
	grouptest.Advise(svc, "b", grouptest.Healthy)
	wants(t, g, true, []string{"b"})
}

// TestOperatorKeepsClosed checks that an endpoint which an operator forces closed gets calls,
// even if this process's breaker or the cluster would refuse them.
func TestOperatorKeepsClosed(t *testing.T) {
	svc := upstream.NewService("svc")
	c := grouptest.Quick("a", "b")
	c.Cluster = clustertest.Of(svc)
	g := grouptest.New(t, c)
	closed := model.Overrides{Admission: grouptest.Override(inspect.ForceClosed)}
	grouptest.Advise(svc, "a", closed.Apply(grouptest.AllRejected, model.Advice{}, clock.Now()))
	grouptest.Trip(g, "a")
	wants(t, g, true, []string{"a"})
	if s := grouptest.State(t, g, "a"); s.State != breaker.Closed || s.Source != inspect.SourceOperator || s.Override == nil {
		t.Errorf("a: %+v", s)
	}
}
