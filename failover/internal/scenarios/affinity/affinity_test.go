package affinity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

// podsOfKeys makes one call for each of 1,000 keys, and returns the endpoints that served them.
func podsOfKeys(t *testing.T, g *failover.Group) []string {
	t.Helper()
	pods := make([]string, 1000)
	for key := range pods {
		err := g.Do(failover.WithAffinity(t.Context(), fmt.Sprint(key)), func(ctx context.Context, e failover.Endpoint) error {
			pods[key] = e.Name
			return calltest.Sleep(ctx, 10*ms)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return pods
}

func TestReplicasAgreeAboutKeys(t *testing.T) {
	reversed := calltest.Pods(4)
	slices.Reverse(reversed)
	discover := failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) { return reversed, nil })
	for name, config := range map[string]func(*testing.T) failover.Config{
		"another order": func(*testing.T) failover.Config { return failover.Config{Endpoints: reversed} },
		"discovery": func(*testing.T) failover.Config {
			return failover.Config{Endpoints: []failover.Endpoint{{Name: "placeholder"}}, Discover: discover, Subset: -1}
		},
		"a cluster": func(t *testing.T) failover.Config {
			return failover.Config{Endpoints: reversed, Cluster: gossiptest.For(t)}
		},
		"a standby and another zone": func(*testing.T) failover.Config {
			return failover.Config{Zone: "eu", Endpoints: append(calltest.Pods(4), failover.Endpoint{Name: "standby", Priority: 1}, failover.Endpoint{Name: "far", Zone: "us"})}
		},
		"hedging": func(*testing.T) failover.Config {
			return failover.Config{Endpoints: reversed, Retry: retry.Policy{Hedge: &retry.Hedge{Delay: time.Second}}}
		},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			want := podsOfKeys(t, calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)}))
			g := calltest.NewGroup(t, config(t))
			synctest.Wait() // for the first lookup
			if got := podsOfKeys(t, g); !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
}

// A worker serves one user after the other, with several calls in a row for each. Every further pod that a
// user's calls reach has a cache miss.
func TestCallsInARowStayAtOnePod(t *testing.T) {
	for _, tc := range []struct{ pods, calls, limit int }{{10, 15, 350}, {3, 30, 400}, {30, 10, 250}} {
		calltest.InVirtualTime(t, fmt.Sprint(tc.pods, " pods"), func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(tc.pods)})
			further := 0
			for user := range 400 {
				reached := map[string]bool{}
				for range tc.calls {
					err := g.Do(failover.WithAffinity(t.Context(), fmt.Sprint("user-", user)), func(ctx context.Context, e failover.Endpoint) error {
						reached[e.Name] = true
						return calltest.Sleep(ctx, 5*ms)
					})
					if err != nil {
						t.Fatal(err)
					}
				}
				further += len(reached) - 1
			}
			if further > tc.limit {
				t.Errorf("the calls of 400 users reach %d further pods, want at most %d", further, tc.limit)
			}
		})
	}
}

func TestANinthPodMovesFewKeys(t *testing.T) {
	calltest.InVirtualTime(t, "in a cluster", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(8), Cluster: gossiptest.For(t)})
		before := podsOfKeys(t, g)
		if err := g.Update(calltest.Pods(9)); err != nil {
			t.Fatal(err)
		}
		moved := 0
		for key, pod := range podsOfKeys(t, g) {
			if pod != before[key] {
				moved++
			}
		}
		if moved == 0 || moved > len(before)/5 {
			t.Errorf("%d of %d keys have moved, want at most a fifth", moved, len(before))
		}
	})
}

func TestKeysLeaveAnEndpointThatIsOutOfUse(t *testing.T) {
	cluster := func(t *testing.T) (failover.Config, *gossiptest.Cluster) {
		c := gossiptest.For(t)
		return failover.Config{Endpoints: calltest.Pods(4), Cluster: c}, c
	}
	for name, without := range map[string]func(*testing.T) *failover.Group{
		"drained": func(t *testing.T) *failover.Group {
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4), DrainOver: -1})
			if err := g.Drain("pod-3"); err != nil {
				t.Fatal(err)
			}
			return g
		},
		"ejected": func(t *testing.T) *failover.Group {
			config, c := cluster(t)
			g := calltest.NewGroup(t, config)
			c.Avoid("api", "pod-3", inspect.FaultHangs)
			return g
		},
		"open breaker": func(t *testing.T) *failover.Group {
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)})
			grouptest.Trip(g, "pod-3")
			return g
		},
		"failing health check": func(t *testing.T) *failover.Group {
			check := func(_ context.Context, e failover.Endpoint) error {
				if e.Name == "pod-3" {
					return errors.New("not ready")
				}
				return nil
			}
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4), HealthCheck: failover.HealthCheck{Check: check}})
			time.Sleep(3 * time.Second)
			return g
		},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			if usual := podsOfKeys(t, calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)})); !slices.Contains(usual, "pod-3") {
				t.Fatal("the endpoint has no keys")
			}
			early := podsOfKeys(t, without(t))[:200] // Later, a breaker may have closed.
			if n := len(slices.DeleteFunc(early, func(pod string) bool { return pod != "pod-3" })); n > 10 {
				t.Errorf("the endpoint got %d of 200 calls, which is more than its probes", n)
			}
		})
	}
}

func TestKeysLeaveABadPodAndReturn(t *testing.T) {
	for name, latency := range map[string]time.Duration{"slow": 200 * ms, "hanging": time.Hour} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)})
			var bad atomic.Bool
			var keys, atPod atomic.Int64
			// run makes 1,000 calls in 20 s, and returns how many attempts pod-0 has got.
			run := func() int64 {
				calltest.Failures(1000, 20*ms, 5*time.Second, func(ctx context.Context) error {
					return g.Do(failover.WithAffinity(ctx, fmt.Sprint(keys.Add(1)%1000)), func(ctx context.Context, e failover.Endpoint) error {
						if e.Name != "pod-0" {
							return calltest.Sleep(ctx, 10*ms)
						}
						atPod.Add(1)
						if bad.Load() {
							return calltest.Sleep(ctx, latency)
						}
						return calltest.Sleep(ctx, 10*ms)
					})
				})
				return atPod.Swap(0)
			}
			usual := run()
			bad.Store(true)
			if got := run(); got > usual/4 {
				t.Errorf("the bad pod got %d attempts, and usually gets %d", got, usual)
			}
			bad.Store(false)
			for range 6 { // An ejected pod returns gradually, within about a minute.
				run()
			}
			if got := run(); got < usual*9/10 {
				t.Errorf("the recovered pod got %d attempts, and usually gets %d", got, usual)
			}
		})
	}
}

func TestRetryLeavesTheEndpointOfItsKey(t *testing.T) {
	calltest.InVirtualTime(t, "one failure", func(t *testing.T) {
		var went []string
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)})
		err := g.Do(failover.WithAffinity(t.Context(), "key"), func(_ context.Context, e failover.Endpoint) error {
			went = append(went, e.Name)
			if e.Name == went[0] {
				return grouptest.ErrDown
			}
			return nil
		})
		if err != nil || len(went) != 2 {
			t.Errorf("the call went to %v and returned %v", went, err)
		}
	})
}

func TestWhatRemovesAKey(t *testing.T) {
	keyed := failover.WithAffinity(t.Context(), "key")
	if attempts.Of(retry.WithFailFast(keyed)).Affinity == 0 {
		t.Error("another option has removed the key")
	}
	if attempts.Of(failover.WithAffinity(keyed, "")).Affinity != 0 {
		t.Error("an empty key has not removed the key")
	}
	if attempts.Of(retry.Detach(keyed)).Affinity != 0 {
		t.Error("Detach has not removed the key")
	}
	if failover.WithAffinity(t.Context(), "") != t.Context() {
		t.Error("an empty key has changed a context without a key")
	}
}

func TestAKeyThatFailsEverywhereMovesNoOthers(t *testing.T) {
	calltest.InVirtualTime(t, "one call in twenty", func(t *testing.T) {
		usual := podsOfKeys(t, calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(8)}))
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(8)})
		moved := 0
		for call := range 3000 {
			if call%20 == 0 {
				_ = g.Do(retry.WithMaxAttempts(failover.WithAffinity(t.Context(), "corrupt"), 1), func(context.Context, failover.Endpoint) error {
					return errors.New("corrupt record")
				})
			}
			key := call % len(usual)
			_ = g.Do(failover.WithAffinity(t.Context(), fmt.Sprint(key)), func(ctx context.Context, e failover.Endpoint) error {
				if e.Name != usual[key] {
					moved++
				}
				return calltest.Sleep(ctx, 20*ms)
			})
		}
		if moved > 150 {
			t.Errorf("%d of 3,000 calls have left their pods, want at most 150", moved)
		}
	})
}

func TestKeysLeaveOneOfTwoPodsThatHangs(t *testing.T) {
	calltest.InVirtualTime(t, "with an AttemptTimeout", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(2), Retry: retry.Policy{AttemptTimeout: 2 * time.Second}})
		onset := time.Now().Add(3 * time.Second)
		var keys, hung atomic.Int64
		calltest.Failures(1000, 5*ms, 5*time.Second, func(ctx context.Context) error {
			return g.Do(failover.WithAffinity(ctx, fmt.Sprint(keys.Add(1))), func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "pod-0" && time.Now().After(onset) {
					hung.Add(1)
					return calltest.Sleep(ctx, time.Hour)
				}
				return calltest.Sleep(ctx, 20*ms)
			})
		})
		if n := hung.Load(); n > 25 {
			t.Errorf("the hanging pod got %d of 400 calls, want at most 25", n)
		}
	})
}

// All pods refuse connections for two seconds, so the calls wait in the queue.
func TestACallKeepsItsKeyAfterAWait(t *testing.T) {
	calltest.InVirtualTime(t, "after a restart", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)})
		usual := podsOfKeys(t, g)
		back := time.Now().Add(2 * time.Second)
		var next, atItsPod atomic.Int32
		const calls = 200
		failed := calltest.Failures(calls, 10*ms, 10*time.Second, func(ctx context.Context) error {
			key := next.Add(1)
			return g.Do(failover.WithAffinity(ctx, fmt.Sprint(key)), func(_ context.Context, e failover.Endpoint) error {
				if time.Now().Before(back) {
					return grouptest.ErrClosedPort
				}
				if e.Name == usual[key] {
					atItsPod.Add(1)
				}
				return nil
			})
		})
		// Without their keys, a quarter of the calls would reach that pod by chance.
		if n := atItsPod.Load(); failed > 0 || n < calls*2/5 {
			t.Errorf("%d of %d calls have reached the pod of their key, and %d have failed", n, calls, failed)
		}
	})
}
