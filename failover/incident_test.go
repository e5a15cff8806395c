package failover_test

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestOneOfManyPodsIsUnresponsive runs 40 members that use subsets of 160 pods. One pod becomes
// unresponsive, and later members leave and pods are replaced. About six members use each pod, and
// each of them calls it less than once a second. That is too little traffic for one member to
// detect the failure quickly, but enough for the cluster.
func TestOneOfManyPodsIsUnresponsive(t *testing.T) {
	testenv.SlowOnly(t, "forty members take some seconds of two cores")
	nettest.SkipUnderRace(t)
	virtualtime.Test(t, func(t *testing.T) {
		const members, found, leave, replaced = 40, 160, 5, 10
		names := pods(found + replaced)
		s := openShop(t, members, 20, names[:found])
		time.Sleep(10 * time.Second)

		bad := names[0]
		before := s.hang(bad)
		took := s.until(t, "avoidance of the pod that hangs", 8*time.Second, func(c *caller) bool { return c.avoids(bad) })
		onset := s.attempts(bad)
		for range 10 {
			time.Sleep(time.Second)
			avoid := map[string]int{} // counts members; a single one may be wrong, since it has seen few calls
			for _, c := range s.callers {
				for _, e := range c.Explain().Details() {
					if e.Name == bad || e.Ejection.Age <= 5*time.Second {
						continue
					}
					if avoid[e.Name]++; avoid[e.Name] > 1 {
						t.Errorf("%s is well, but for %d members %v", e.Name, avoid[e.Name], e.Ejection)
					}
				}
			}
		}
		later := s.attempts(bad) - onset
		t.Logf("all avoided the pod after %v; it got %d attempts until then, and %d in the next 10 s", took, onset-before, later)
		if later > 20 {
			t.Errorf("the pod that hangs got %d attempts in 10 s", later)
		}
		links := s.links()
		s.checkLoad(t, links, bad)

		gone := slices.Clone(s.callers[10 : 10+leave])
		for _, c := range gone {
			if err := c.Leave(t.Context()); err != nil {
				t.Error(err)
			}
		}
		s.close(t, gone...)
		s.registry.set(nil, names[replaced:]...) // the one that hangs is gone
		time.Sleep(10 * time.Second)             // until all have looked up again
		now, fresh, moved := s.links(), 0, 0
		for l := range now {
			switch {
			case slices.Contains(names[:replaced], l.pod):
				t.Errorf("%s still uses %s, which is gone", l.member, l.pod)
			case slices.Contains(names[found:], l.pod):
				fresh++
			case !links[l]:
				moved++
			}
		}
		t.Logf("after %d members had left and %d pods had been replaced, %d of %d connections led to new pods, and %d had moved", leave, replaced, fresh, len(now), moved)
		if fresh < replaced || moved > len(now)/8 {
			t.Errorf("%d of %d connections lead to new pods, and %d have moved", fresh, len(now), moved)
		}

		s.close(t, slices.Clone(s.callers)...)
		t.Logf("%d of %d calls failed", len(s.failed), s.ended)
		if len(s.failed) > s.ended/1000 {
			t.Errorf("%d of %d calls failed, the first with: %v", len(s.failed), s.ended, s.failed[0])
		}
	})
}

// shop is a cluster of real members in virtual time. They call the pods of a registry.
type shop struct {
	registry registry
	callers  []*caller

	mu     sync.Mutex
	hangs  string         // the unresponsive pod
	calls  map[string]int // attempts at each pod
	ended  int            // calls
	failed []error        // of calls
}

// caller is a member and its group.
type caller struct {
	*gossip.Cluster
	*failover.Group
	work sync.WaitGroup     // its calls
	stop context.CancelFunc // ends them
}

// openShop starts members, which make calls at the given rate per second once they all know each
// other.
func openShop(t *testing.T, members int, rate float64, pods []string) *shop {
	t.Helper()
	s := &shop{calls: map[string]int{}}
	t.Cleanup(func() {
		s.close(t, slices.Clone(s.callers)...)
		time.Sleep(time.Minute) // memberlist's own goroutines end by their timeouts
	})
	s.registry.set(nil, pods...)
	net := nettest.NewVirtual(1)
	for i := range members {
		c, err := gossip.Join(network.With(t.Context(), net.Open), gossip.Config{
			Cluster: "shop", Bind: fmt.Sprintf("10.1.0.%d:7960", i+1), AllowPlaintext: true,
			Seeds: []string{"10.1.0.1:7960", "10.1.0.2:7960"}, JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		s.callers = append(s.callers, &caller{Cluster: c})
		time.Sleep(37 * time.Millisecond) // timers of members that start together would stay in step
	}
	// A member that misses an arrival by a lost packet learns of it minutes later.
	s.until(t, "complete lists of members", 10*time.Minute, func(c *caller) bool { return len(c.Members()) == members })
	for _, c := range s.callers {
		g, err := failover.New("payments", failover.Config{
			Cluster: c.Cluster, Discover: &s.registry, Endpoints: grouptest.Named("any"), Retry: retry.Policy{AttemptTimeout: time.Second},
		})
		if err != nil {
			t.Fatal(err)
		}
		c.Group = g
		var ctx context.Context
		ctx, c.stop = context.WithCancel(t.Context())
		c.work.Go(func() { s.drive(ctx, c, rate) })
	}
	return s
}

// drive makes a member's calls at random times, whether or not earlier ones have ended.
func (s *shop) drive(ctx context.Context, c *caller, rate float64) {
	for range arrival.Poisson(ctx, random.ExpFloat64, rate, arrival.Forever) {
		c.work.Go(func() {
			err := c.Do(context.WithoutCancel(ctx), s.serve)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.ended++
			if err != nil {
				s.failed = append(s.failed, err)
			}
		})
	}
}

// serve is an attempt at a pod.
func (s *shop) serve(ctx context.Context, pod failover.Endpoint) error {
	s.mu.Lock()
	s.calls[pod.Name]++
	hangs := pod.Name == s.hangs
	s.mu.Unlock()
	if hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(5*time.Millisecond + time.Duration(random.ExpFloat64()*float64(10*time.Millisecond)))
	return nil
}

// hang makes a pod hang, and returns how many attempts it has had.
func (s *shop) hang(pod string) int {
	s.mu.Lock()
	s.hangs = pod
	s.mu.Unlock()
	return s.attempts(pod)
}

func (s *shop) attempts(pod string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[pod]
}

// until advances time until a condition holds for every member. It returns how long that took.
func (s *shop) until(t *testing.T, what string, limit time.Duration, ok func(*caller) bool) time.Duration {
	t.Helper()
	began := time.Now()
	for slices.ContainsFunc(s.callers, func(c *caller) bool { return !ok(c) }) {
		if time.Since(began) > limit {
			t.Fatalf("no %s after %v", what, limit)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(began)
}

// avoids reports whether the member has ejected the pod for most first attempts, or does not use
// it.
func (c *caller) avoids(pod string) bool {
	return !slices.ContainsFunc(c.Explain().Details(), func(e model.EndpointDetails) bool {
		return e.Name == pod && e.Ejection.Share < .5
	})
}

// close stops the calls of members and closes them.
func (s *shop) close(t *testing.T, gone ...*caller) {
	t.Helper()
	for _, c := range gone {
		if c.Group != nil {
			c.stop()
			c.work.Wait()
			_ = c.Group.Close()
		}
		if err := c.Cluster.Close(); err != nil {
			t.Error(err)
		}
	}
	s.callers = slices.DeleteFunc(s.callers, func(c *caller) bool { return slices.Contains(gone, c) })
}

// link is the use of a pod by a member.
type link struct{ member, pod string }

func (s *shop) links() map[link]bool {
	all := map[link]bool{}
	for _, c := range s.callers {
		for _, pod := range used(c.Group) {
			all[link{c.Addr(), pod}] = true
		}
	}
	return all
}

// checkLoad checks that the number of members that use each pod is within 25 % of the mean, and
// that the pod's number of calls differs from the expected one only by chance. (The standard
// deviation is 1.4 times that of calls that choose a pod at random.) It skips one pod.
func (s *shop) checkLoad(t *testing.T, links map[link]bool, but string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	members, calls := map[string]int{}, 0
	for l := range links {
		members[l.pod]++
	}
	for _, n := range s.calls {
		calls += n
	}
	mean := float64(len(links)) / float64(len(members))
	for pod, n := range members {
		if math.Abs(float64(n)-mean) > mean/4 {
			t.Errorf("%s has %d members, the mean is %.1f", pod, n, mean)
		}
		due := float64(calls) * float64(n) / float64(len(links))
		if got := float64(s.calls[pod]); pod != but && math.Abs(got-due) > 7*math.Sqrt(due) {
			t.Errorf("%s has had %.0f calls, and %.0f are due to its %d members", pod, got, due, n)
		}
	}
}
