package failover_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Replicas that restart one after the other are never all down: the first is back when the second
// goes down. Calls must find that out although the first one's breaker is still open.
func TestRollingRestart(t *testing.T) {
	for name, cluster := range map[string]failover.Cluster{"alone": nil, "hearing nobody": clustertest.Of(upstream.NewService("svc"))} {
		virtualtime.Test(t, func(t *testing.T) {
			c := grouptest.Quick("a", "b")
			c.Cluster = cluster
			for i := range c.Endpoints {
				c.Endpoints[i].Priority = 0
			}
			g := grouptest.New(t, c)
			failed := 0
			for now := time.Duration(0); now < 20*time.Second; now += 10 * time.Millisecond {
				var down []string
				switch {
				case now >= time.Second && now < 4*time.Second:
					down = []string{"a"}
				case now >= 5*time.Second && now < 8*time.Second:
					down = []string{"b"}
				}
				if _, err := call(t, g, down...); err != nil {
					failed++
				}
				time.Sleep(10 * time.Millisecond)
			}
			if failed > 10 {
				t.Errorf("%s: %d of 2000 calls failed", name, failed)
			}
		})
	}
}

// While all endpoints are down, they are probed in rotation: each at most twice a second, and all
// together at most four times a second.
func TestEarlyProbesAreRateLimited(t *testing.T) {
	for _, names := range [][]string{{"a", "b"}, {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"}} {
		virtualtime.Test(t, func(t *testing.T) {
			g := grouptest.New(t, grouptest.Quick(names...))
			for _, n := range names {
				grouptest.Trip(g, n)
			}
			const seconds = 9 // less than the open time
			var went []string
			for range seconds * 100 {
				time.Sleep(10 * time.Millisecond)
				at, _ := call(t, g, names...)
				went = append(went, at...)
			}
			if n := len(went); n > 4*seconds || n < 2*len(names) {
				t.Errorf("%d endpoints got %d attempts in %d s", len(names), n, seconds)
			}
			for _, n := range names {
				got := len(slices.DeleteFunc(slices.Clone(went), func(s string) bool { return s != n }))
				if got == 0 || got > 2*seconds {
					t.Errorf("%s of %d got %d attempts in %d s", n, len(names), got, seconds)
				}
			}
		})
	}
}

// TestLoneEndpointIsProbed checks that a single endpoint that refuses everything is found to be
// back within a second.
func TestLoneEndpointIsProbed(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, grouptest.Quick("a"))
		grouptest.Trip(g, "a")
		down := []string{"a"}
		for i := range 600 {
			if i == 500 {
				down = nil
			}
			time.Sleep(10 * time.Millisecond)
			call(t, g, down...)
		}
		if opened(t, g, "a") {
			t.Error("a second after the endpoint was back, its breaker is open")
		}
	})
}

// A group with one endpoint sends no early probes if OpenTimeout is set.
func TestNoEarlyProbeWithOpenTimeout(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := grouptest.Quick("a")
		c.Breaker.OpenTimeout = 10 * time.Second
		g := grouptest.New(t, c)
		grouptest.Trip(g, "a")
		for range 9 {
			time.Sleep(time.Second)
			wants(t, g, false, nil)
		}
	})
}

// A call that arrives while the probe is in flight is refused, and does not wait for its result. A
// probe that takes over a second makes room for another one.
func TestOneEarlyProbeAtATime(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := grouptest.New(t, grouptest.Quick("a", "b"))
		grouptest.Trip(g, "a")
		time.Sleep(2 * time.Second)
		grouptest.Trip(g, "b")
		hang, done := make(chan struct{}), make(chan error)
		go func() {
			done <- g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
				if e.Name != "a" {
					t.Errorf("the probe went to %s, which has been open for less", e.Name)
				}
				<-hang
				return nil
			})
		}()
		synctest.Wait()
		time.Sleep(500 * time.Millisecond)
		wants(t, g, false, nil)
		time.Sleep(time.Second)
		if err := g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil }); err != nil {
			t.Errorf("a hanging probe still blocks other calls: %v", err)
		}
		close(hang)
		if err := <-done; err != nil || opened(t, g, "a") {
			t.Errorf("the probe ended with %v", err)
		}
	})
}
