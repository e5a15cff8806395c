package failover_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// drainedGroup returns a group that prefers a, then b and then c, of which an operator has drained some.
func drainedGroup(t *testing.T, drained ...string) *failover.Group {
	c, shared := grouptest.InCluster("a", "b", "c")
	g := grouptest.New(t, c)
	t.Cleanup(func() { g.Close() })
	for _, name := range drained {
		grouptest.Advise(shared, name, grouptest.Overridden(model.Overrides{Routing: grouptest.Override(inspect.Drain)}))
	}
	return g
}

// endpointsOfCall returns the endpoints of a call whose first attempts fail.
func endpointsOfCall(ctx context.Context, g *failover.Group, failures int) (names string) {
	_ = g.Do(ctx, func(_ context.Context, e failover.Endpoint) error {
		if names += e.Name; len(names) <= failures {
			return grouptest.ErrDown
		}
		return nil
	})
	return names
}

func TestWhereAHintedCallGoes(t *testing.T) {
	without := func(names ...string) *attempts.Continuation { return &attempts.Continuation{Excluded: names} }
	for name, tc := range map[string]struct {
		hint           attempts.Hint
		drained, open  []string
		forOtherGroups bool
		failures       int
		want           string
	}{
		"to the endpoint that it names":           {hint: attempts.Hint{Endpoint: "c"}, want: "c"},
		"it can still fail over":                  {hint: attempts.Hint{Endpoint: "c"}, failures: 1, want: "ca"},
		"not to a drained one":                    {hint: attempts.Hint{Endpoint: "c"}, drained: []string{"c"}, want: "a"},
		"not to an unknown one":                   {hint: attempts.Hint{Endpoint: "z"}, drained: []string{"a"}, want: "b"},
		"the hint of another group has no effect": {hint: attempts.Hint{Endpoint: "c"}, forOtherGroups: true, want: "a"},
		"past the endpoint that it avoids":        {hint: attempts.Hint{Endpoint: "a", Avoid: true}, want: "b"},
		"past drained ones too":                   {hint: attempts.Hint{Endpoint: "a", Avoid: true}, drained: []string{"b"}, want: "c"},
		"past failing ones too":                   {hint: attempts.Hint{Endpoint: "a", Avoid: true}, open: []string{"b"}, want: "c"},
		"to that endpoint if no other works":      {hint: attempts.Hint{Endpoint: "a", Avoid: true}, open: []string{"b", "c"}, want: "a"},
		"never to an excluded one":                {hint: attempts.Hint{Continuation: without("a", "b")}, failures: 2, want: "ccc"},
		"unless no other is in use":               {hint: attempts.Hint{Continuation: without("a", "b")}, drained: []string{"c"}, want: "a"},
		"to all that are not excluded":            {hint: attempts.Hint{Continuation: without("a")}, failures: 1, want: "bc"},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g := drainedGroup(t, tc.drained...)
				for _, name := range tc.open {
					grouptest.Trip(g, name)
				}
				hint := tc.hint
				if !tc.forOtherGroups {
					hint.Group = g
				}
				ctx := attempts.With(t.Context(), func(t *attempts.Terms) { t.Hint = &hint })
				if got := endpointsOfCall(ctx, g, tc.failures); got != tc.want {
					t.Errorf("the attempts went to %q, want %q", got, tc.want)
				}
			})
		})
	}
}

func TestWhetherADownloadHasAnotherEndpoint(t *testing.T) {
	for name, tc := range map[string]struct {
		excluded, drained []string
		last              string
		want              bool
	}{
		"one is left":                  {excluded: []string{"a"}, last: "b", want: true},
		"none is left":                 {excluded: []string{"a", "c"}, last: "b"},
		"only a drained one is left":   {excluded: []string{"a"}, drained: []string{"c"}, last: "b"},
		"the last one was excluded":    {excluded: []string{"a"}, last: "a"},
		"the call has reached nowhere": {},
	} {
		if got := access.To(drainedGroup(t, tc.drained...)).HasEndpointBesides(tc.excluded, tc.last); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestFailedResponseCountsAsAFailedCall(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, failover.Config{})
		defer g.Close()
		access.To(g).ResponseFailed(t.Context(), grouptest.ErrDown)
		time.Sleep(time.Second)
		if got := g.Status().Calls.Failed; got != 1 {
			t.Errorf("the status has %d failed calls", got)
		}
		if waits, failsFast := access.To(g).OutageWait(t.Context()), access.To(g).OutageWait(retry.WithFailFast(t.Context())); waits < 10*time.Second || failsFast != 0 {
			t.Errorf("a download waits for %v, or for %v if it fails fast", waits, failsFast)
		}
	})
}

// Package internal/scenarios/affinity checks the distribution of keys under load and through faults.
func TestWhichCallsFollowTheirKey(t *testing.T) {
	// usedBy returns the endpoints of 50 calls. Calls with other keys keep the key's share of the load small.
	usedBy := func(ctx context.Context, g *failover.Group, failures int) (used []string) {
		for i := range 50 {
			for k := range 10 {
				endpointsOfCall(failover.WithAffinity(ctx, fmt.Sprint(i, "/", k)), g, 0)
			}
			used = append(used, endpointsOfCall(ctx, g, failures)[:1])
		}
		return used
	}
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick()
		c.Endpoints = grouptest.Named("a", "b", "c")
		c.Retry.MaxAttempts = 1
		g := grouptest.New(t, c)
		defer g.Close()
		keyed := failover.WithAffinity(t.Context(), "key")
		var home string
		atHome := func(used []string) (n int) {
			return len(slices.DeleteFunc(used, func(name string) bool { return name != home }))
		}
		home = endpointsOfCall(keyed, g, 0)
		if n := atHome(usedBy(keyed, g, 0)); n < 45 {
			t.Errorf("%d of 50 calls with a key go to its endpoint", n)
		}
		if n := atHome(usedBy(failover.WithAffinity(keyed, ""), g, 0)); n > 35 {
			t.Errorf("%d of 50 calls go there after the key was removed", n)
		}
		if n := atHome(usedBy(keyed, g, 1)); n > 35 {
			t.Errorf("%d of 50 calls go there while the key fails", n)
		}
		if n := atHome(usedBy(keyed, g, 0)); n < 44 {
			t.Errorf("%d of 50 calls return there after a success", n)
		}
	})
}
