package affinity

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// This file tests key affinity when a pod joins the others, or returns to them.

// differences returns how many keys have another pod in got than in want.
func differences(got, want []string) (n int) {
	for key := range got {
		if got[key] != want[key] {
			n++
		}
	}
	return n
}

func TestAPodWithAColdCacheGetsItsKeys(t *testing.T) {
	testenv.ThoroughOnly(t)
	const misses = 100 // the first requests of the new pod
	for name, via := range keyedTransports {
		for _, interval := range []time.Duration{0, time.Second} {
			calltest.InVirtualTime(t, fmt.Sprint(name, ", pauses of ", interval), func(t *testing.T) {
				want := podsOfKeys(t, calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)}))
				g := calltest.NewGroup(t, failover.Config{Endpoints: internalPods(3, via.scheme)})
				var atNewPod atomic.Int64
				arrived := make(chan string, 1)
				call := via.connect(t, g, func(a arrival) {
					if a.pod == "pod-3" && atNewPod.Add(1) <= misses {
						time.Sleep(48 * ms)
					}
					time.Sleep(2 * ms)
					arrived <- a.pod
				})
				send := func(key int) string {
					if err := call(failover.WithAffinity(t.Context(), fmt.Sprint(key%len(want)))); err != nil {
						t.Fatal(err)
					}
					time.Sleep(interval + 20*ms)
					return <-arrived
				}
				for key := range 100 {
					send(key)
				}
				if err := g.Update(internalPods(4, via.scheme)); err != nil {
					t.Fatal(err)
				}
				for key := 0; atNewPod.Load() < misses+20; key++ {
					send(key)
				}
				got := make([]string, 200)
				for key := range got {
					got[key] = send(key)
				}
				if n := differences(got, want); n > 10 {
					t.Errorf("%d of %d keys are not at their pods, want at most 10", n, len(got))
				}
			})
		}
	}
}

func TestAPodThatJoinsTakesOnlyItsOwnKeys(t *testing.T) {
	update := func(t *testing.T, g *failover.Group) func() {
		return func() {
			if err := g.Update(calltest.Pods(3)); err != nil {
				t.Fatal(err)
			}
		}
	}
	// Each function returns a group that does not use pod-2, and a function that ends that.
	for name, without := range map[string]func(*testing.T) (*failover.Group, func()){
		"added": func(t *testing.T) (*failover.Group, func()) {
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(2)})
			return g, update(t, g)
		},
		"replacing another": func(t *testing.T) (*failover.Group, func()) {
			g := calltest.NewGroup(t, failover.Config{Endpoints: append(calltest.Pods(2), failover.Endpoint{Name: "old"})})
			return g, update(t, g)
		},
		"given a higher weight": func(t *testing.T) (*failover.Group, func()) {
			pods := calltest.Pods(3)
			pods[0].Weight = 100
			pods[1].Weight = 100
			g := calltest.NewGroup(t, failover.Config{Endpoints: pods})
			return g, update(t, g)
		},
		"after a drain": func(t *testing.T) (*failover.Group, func()) {
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(3), DrainOver: -1})
			if err := g.Drain("pod-2"); err != nil {
				t.Fatal(err)
			}
			return g, update(t, g)
		},
		"after an ejection": func(t *testing.T) (*failover.Group, func()) {
			c := gossiptest.For(t)
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(3), Cluster: c})
			c.Avoid("api", "pod-2", inspect.FaultHangs)
			return g, func() { c.Well("api", "pod-2") }
		},
		"after a failed health check": func(t *testing.T) (*failover.Group, func()) {
			var ready atomic.Bool
			check := func(_ context.Context, e failover.Endpoint) error {
				if e.Name == "pod-2" && !ready.Load() {
					return errors.New("not ready")
				}
				return nil
			}
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(3), HealthCheck: failover.HealthCheck{Check: check}})
			return g, func() {
				ready.Store(true)
				time.Sleep(time.Minute)
			}
		},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			want := podsOfKeys(t, calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(3)}))
			g, join := without(t)
			podsOfKeys(t, g)
			join()
			if n := differences(podsOfKeys(t, g)[:100], want); n > 3 {
				t.Errorf("%d of the next 100 keys are not at their pods, want at most 3", n)
			}
		})
	}
}

func TestASlowNewPodLosesItsKeysAtALowRate(t *testing.T) {
	calltest.InVirtualTime(t, "two calls a second", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(8)})
		var keys, atPod atomic.Int64
		calltest.Failures(1600, 500*ms, 5*time.Second, func(ctx context.Context) error {
			return g.Do(failover.WithAffinity(ctx, fmt.Sprint(keys.Add(1))), func(ctx context.Context, e failover.Endpoint) error {
				if e.Name != "pod-0" {
					return calltest.Sleep(ctx, 20*ms)
				}
				atPod.Add(1)
				return calltest.Sleep(ctx, 160*ms)
			})
		})
		if n := atPod.Load(); n > 110 {
			t.Errorf("the slow pod got %d calls of its share of 200, want at most 110", n)
		}
	})
}
