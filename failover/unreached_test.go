package failover_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// TestUnreachedCostsNothing checks that an attempt which has not reached its endpoint goes to the
// next one. That costs no token, no wait and none of MaxAttempts, and happens once for each
// endpoint.
func TestUnreachedCostsNothing(t *testing.T) {
	none := retry.BudgetConfig{Burst: -1, Ratio: -1}
	s := upstream.NewService("svc")
	for _, tc := range []struct {
		name      string
		endpoints []string
		tier      int // this many of the first endpoints are siblings
		cluster   failover.Cluster
		budget    retry.BudgetConfig
		closed    []string
		want      []string
		ok        bool
	}{
		{"one is closed", []string{"a", "b", "c"}, 1, nil, none, []string{"a"}, []string{"a", "b"}, true},
		{"all but the last are closed", []string{"a", "b", "c", "d", "e"}, 1, nil, none, []string{"a", "b", "c", "d"}, []string{"a", "b", "c", "d", "e"}, true},
		{"all are closed, and there is no retry", []string{"a", "b"}, 1, nil, none, []string{"a", "b"}, []string{"a", "b"}, false},
		{"all are closed, and retries are paid", []string{"a", "b"}, 1, nil, retry.BudgetConfig{Burst: 9}, []string{"a", "b"}, []string{"a", "b", "a"}, false},
		{"the only one is closed", []string{"a"}, 1, nil, none, []string{"a"}, []string{"a"}, false},
		{"in a cluster", []string{"a", "b", "c"}, 2, clustertest.Of(s), none, []string{"a"}, []string{"a", "b"}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := grouptest.Quick(tc.endpoints...)
			c.Budget, c.Cluster = tc.budget, tc.cluster
			for i := range c.Endpoints {
				if i < tc.tier {
					c.Endpoints[i].Priority = 0
					c.Endpoints[i].Weight = []float64{1, 1e-30}[i]
				}
			}
			g := grouptest.New(t, c)
			defer g.Close()
			for _, e := range tc.endpoints {
				grouptest.Advise(s, e, grouptest.Healthy)
			}
			var went []string
			err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
				went = append(went, e.Name)
				if slices.Contains(tc.closed, e.Name) {
					return grouptest.ErrClosedPort
				}
				return nil
			})
			if !slices.Equal(went, tc.want) || (err == nil) != tc.ok {
				t.Errorf("went to %q: %v; want %q, well %v", went, err, tc.want, tc.ok)
			}
			if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("the error does not say that the port is closed: %v", err)
			}
		})
	}
}

// TestUnreachedIsNotTriedAgain checks that a call which has not reached an endpoint does not go
// there again for free because the breakers of all others refuse it.
func TestUnreachedIsNotTriedAgain(t *testing.T) {
	for _, most := range []int{1, 2, 3, 5} {
		c := grouptest.Quick("a", "b", "c")
		c.Retry.MaxAttempts = most
		g := grouptest.New(t, c)
		grouptest.Trip(g, "b")
		grouptest.Trip(g, "c")
		var went []string
		err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			went = append(went, e.Name)
			return grouptest.ErrClosedPort
		})
		var e *retry.Error
		if want := slices.Repeat([]string{"a"}, most); !slices.Equal(went, want) || !errors.As(err, &e) || e.Attempts != most {
			t.Errorf("went to %q: %v; want %q", went, err, want)
		}
	}
}

// TestUnrepeatableCallDoesNotFailOver checks that a call which must not be made twice does not go
// to another endpoint.
func TestUnrepeatableCallDoesNotFailOver(t *testing.T) {
	g, went := grouptest.New(t, grouptest.Quick("a", "b")), 0
	if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error {
		went++
		return retry.Permanent(grouptest.ErrClosedPort)
	}); err == nil || went != 1 {
		t.Errorf("%d attempts: %v", went, err)
	}
}

// TestAnyRateFailsOver checks that even a client that calls rarely gets away from an endpoint
// that is down, whatever the errors are.
func TestAnyRateFailsOver(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, every := range []time.Duration{time.Hour, time.Minute, 3 * time.Second, time.Second, 300 * time.Millisecond, 20 * time.Millisecond} {
		for _, priority := range []int{0, 1} {
			virtualtime.Test(t, func(t *testing.T) {
				c := failover.Config{Endpoints: []failover.Endpoint{{Name: "down"}, {Name: "well", Priority: priority}}}
				g, failed := grouptest.New(t, c), 0
				const calls = 500
				for range calls {
					if _, err := call(t, g, "down"); err != nil {
						failed++
					}
					time.Sleep(every)
				}
				if failed > calls/100 {
					t.Errorf("a call every %v, priority %d: %d of %d failed", every, priority, failed, calls)
				}
			})
		}
	}
}

// TestRefusedSibling has the cluster refuse all first attempts at one of three siblings. A call
// moves on to another one, whether the endpoint is unhealthy or a deleted pod.
func TestRefusedSibling(t *testing.T) {
	for _, tc := range []struct {
		name   string
		err    error // of attempts at a
		others error // of attempts at b and c
		ok     bool
	}{
		{"lost", grouptest.ErrClosedPort, nil, true},
		{"unwell", grouptest.ErrDown, nil, true},
		{"all lost", grouptest.ErrClosedPort, grouptest.ErrClosedPort, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, s := grouptest.InCluster("a", "b", "c")
			siblings(&c)
			for i := range c.Endpoints {
				c.Endpoints[i].Priority = 0
			}
			g := grouptest.New(t, c)
			defer g.Close()
			for _, e := range c.Endpoints {
				grouptest.Advise(s, e.Name, grouptest.Healthy)
			}
			var went []string
			do := func() error {
				went = nil
				return g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
					went = append(went, e.Name)
					if e.Name == "a" {
						return tc.err
					}
					return tc.others
				})
			}
			if _ = do(); went[0] != "a" {
				t.Fatalf("the first attempt went to %q", went[0])
			}
			grouptest.Advise(s, "a", heard(grouptest.AllRejected))
			if err := do(); (err == nil) != tc.ok || slices.Contains(went, "a") {
				t.Errorf("went to %q: %v; want well %v", went, err, tc.ok)
			}
		})
	}
}

// TestSkipsUnreachablePods checks that a call which has hit a deleted pod tries no other
// unreachable pod while one is known to be reachable. Each such attempt may cost an AttemptTimeout.
func TestSkipsUnreachablePods(t *testing.T) {
	g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a", "b", "c", "d", "e"), Breaker: breaker.Config{ConsecutiveFailures: 1000, MinRequests: -1}})
	defer g.Close()
	known := map[string]bool{}
	for range 500 {
		var went []string
		err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			went = append(went, e.Name)
			if e.Name != "e" {
				return fmt.Errorf("dialing: %w", errUnreached)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range went[min(1, len(went)-1) : len(went)-1] { // those after the first attempt
			if known[e] {
				t.Fatalf("went to %q, and %s is known to be lost", went, e)
			}
		}
		for _, e := range went {
			known[e] = e != "e"
		}
	}
	if len(known) != 5 {
		t.Errorf("only %v were tried", known)
	}
}

// TestDivertedPastUnreachable checks that a diverted call that cannot reach an endpoint goes on to
// the next one with capacity.
func TestDivertedPastUnreachable(t *testing.T) {
	for _, lost := range [][]string{{"b"}, {"b", "c"}} {
		c, s := grouptest.InCluster("a", "b", "c")
		g := grouptest.New(t, c)
		defer g.Close()
		grouptest.Advise(s, "a", grouptest.Healthy)
		grouptest.Advise(s, "b", grouptest.Healthy)
		grouptest.Advise(s, "c", grouptest.Healthy)
		var went []string
		err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			went = append(went, e.Name)
			switch {
			case e.Name == "a":
				return grouptest.ErrDown
			case slices.Contains(lost, e.Name):
				return grouptest.ErrClosedPort
			}
			return nil
		})
		if !slices.Equal(went, []string{"a", "b", "c"}) || (err == nil) != (len(lost) == 1) {
			t.Errorf("%q are lost: went to %q: %v", lost, went, err)
		}
		var e *retry.Error
		if err != nil && (!errors.As(err, &e) || e.Attempts != 3 || !errors.Is(err, syscall.ECONNREFUSED)) {
			t.Errorf("the call failed with %v", err)
		}
	}
}

// TestUnreachableEndpointIsTriedLater checks that failover uses an unreachable endpoint again once
// it is back, and does not skip it forever.
func TestUnreachableEndpointIsTriedLater(t *testing.T) {
	for _, every := range []time.Duration{time.Hour, time.Minute, time.Second, 20 * time.Millisecond} {
		virtualtime.Test(t, func(t *testing.T) {
			g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b", Priority: 1}, {Name: "c", Priority: 2}}})
			defer g.Close()
			lost := []string{"a", "b"}
			run := func(calls int) (at map[string]int) {
				at = map[string]int{}
				for range calls {
					if err := g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
						if slices.Contains(lost, e.Name) {
							return grouptest.ErrClosedPort
						}
						at[e.Name]++
						return nil
					}); err != nil {
						t.Errorf("a call every %v: %v", every, err)
					}
					time.Sleep(every)
				}
				return at
			}
			run(20)
			lost = lost[:1]
			time.Sleep(time.Minute)
			run(20)
			if at := run(100); at["b"] < 90 {
				t.Errorf("a call every %v: b is back, and of 100 calls the endpoints get %v", every, at)
			}
		})
	}
}
