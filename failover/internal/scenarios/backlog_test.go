package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// pooledServer has a fixed number of workers, and queues further requests until their callers leave.
type pooledServer struct {
	workers chan struct{}
	latency time.Duration

	mu             sync.Mutex
	inFlight, peak int
}

func newPooledServer(workers int, latency time.Duration) *pooledServer {
	return &pooledServer{workers: make(chan struct{}, workers), latency: latency}
}

func (s *pooledServer) count(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight += n
	s.peak = max(s.peak, s.inFlight)
}

func (s *pooledServer) serve(ctx context.Context, _ failover.Endpoint) error {
	s.count(1)
	defer s.count(-1)
	select {
	case s.workers <- struct{}{}:
		defer func() { <-s.workers }()
		return answerIn(ctx, s.latency*3/4+random.N(s.latency/2), nil)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// failuresOf makes n calls at the given interval, and returns how many have failed.
func failuresOf(n int, interval time.Duration, call func(i int) error) int {
	var all sync.WaitGroup
	var failed atomic.Int64
	for i := range n {
		all.Go(func() {
			if call(i) != nil {
				failed.Add(1)
			}
		})
		time.Sleep(interval)
	}
	all.Wait()
	return int(failed.Load())
}

// TestBacklogIsBounded checks the guarantee on the release of a backlog in random fleets. The
// replicas' releases can coincide by chance, so one history in a hundred may exceed the bound by a third.
func TestBacklogIsBounded(t *testing.T) {
	histories := testenv.Size[uint64](3, 12)
	if testenv.Slow() {
		histories = 300
	}
	var exceeded []uint64
	for seed := range histories {
		r := rand.New(rand.NewPCG(seed, 1))
		fault, clustered := []string{"refused", "hang", "failover"}[seed%3], seed%2 == 1
		replicas, rate := 1+r.IntN(12), 20+r.IntN(600)
		latency, lasts := time.Duration(5+r.IntN(100))*time.Millisecond, time.Duration(1000+r.IntN(4000))*time.Millisecond
		workers := 1 + int(float64(rate)*latency.Seconds()*(2+r.Float64()))
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inVirtualFleet(t, replicas, func(t testing.TB, members []*gossip.Cluster) {
				c, o := failover.Config{Retry: withTimeout}, downFor(lasts, serverFaults[fault])
				if fault == "failover" {
					c.Endpoints, c.ActivePassive, o = grouptest.Named("a", "b"), &failover.ActivePassive{TwoWay: true}, downFor(time.Hour, refusesConnections)
				}
				if !clustered {
					members = make([]*gossip.Cluster, replicas)
				}
				groups, s := newFleetLoad(t, members, c).groups, newPooledServer(workers, latency)
				o.from, o.to = time.Now().Add(3*time.Second), time.Now().Add(3*time.Second+o.to.Sub(o.from))
				failed := failuresOf(12*rate, time.Second/time.Duration(rate), func(i int) error {
					return doWithin(t.Context(), groups[i%replicas], 20*time.Second, func(ctx context.Context, e failover.Endpoint) error {
						if now := time.Now(); e.Name == "a" && now.After(o.from) && now.Before(o.to) {
							return o.fault(ctx)
						}
						return s.serve(ctx, e)
					})
				})
				t.Logf("%s, %d replicas, cluster %v, %d calls a second of %v: %d failed; %d in flight at %d workers", fault, replicas, clustered, rate, latency, failed, s.peak, workers)
				if bound := 4 * (workers + replicas); failed > 0 || s.peak > bound {
					t.Errorf("want no failure, and at most %d in flight", bound)
				}
				if s.peak > 3*(workers+replicas) {
					exceeded = append(exceeded, seed)
				}
			})
		})
	}
	if uint64(len(exceeded)) > histories/100 {
		t.Errorf("the histories %v had over three requests in flight for each worker and replica", exceeded)
	}
}

func TestNoCallFailsThatTheServerWouldServe(t *testing.T) {
	type caller func(serve func(context.Context, failover.Endpoint) error) func(int) error
	for name, failures := range map[string]func(*failover.Group, caller) int{
		"a batch after a long outage": func(_ *failover.Group, calls caller) int {
			failuresOf(200, 100*time.Millisecond, calls(func(context.Context, failover.Endpoint) error { return grouptest.ErrClosedPort }))
			time.Sleep(3 * time.Second)
			return failuresOf(300, 0, calls(newPooledServer(100, 100*time.Millisecond).serve))
		},
		"a burst at a pool": func(_ *failover.Group, calls caller) int {
			call := calls(newPooledServer(8, 25*time.Millisecond).serve)
			return failuresOf(100, 100*time.Millisecond, call) + failuresOf(1200, 0, call)
		},
		"a healthy path beside a broken one": func(_ *failover.Group, calls caller) int {
			healthy := calls(newPooledServer(8, 25*time.Millisecond).serve)
			broken := calls(func(ctx context.Context, _ failover.Endpoint) error {
				return answerIn(ctx, 5*time.Millisecond, serverFaults["503"](ctx))
			})
			return failuresOf(10, time.Second, healthy) + failuresOf(600, 125*time.Millisecond, func(i int) error {
				if i%16 == 8 {
					return healthy(i)
				}
				_ = broken(i)
				return nil
			})
		},
		"workers at a slow server": func(_ *failover.Group, calls caller) int {
			call := calls(newPooledServer(2, 100*time.Millisecond).serve)
			return failuresOf(14, time.Millisecond, func(int) (err error) {
				for i := 0; i < 100 && err == nil; i++ {
					err = call(i)
				}
				return err
			})
		},
		"a raised timeout": func(g *failover.Group, calls caller) int {
			failuresOf(200, 50*time.Millisecond, calls(newPooledServer(8, 25*time.Millisecond).serve))
			slow := calls(newPooledServer(1000, 1500*time.Millisecond).serve)
			failuresOf(500, 50*time.Millisecond, slow)
			if err := g.Reconfigure(failover.Config{Endpoints: grouptest.Named("a"), Retry: retry.Policy{AttemptTimeout: 4 * time.Second}}); err != nil {
				t.Error(err)
			}
			return failuresOf(500, 50*time.Millisecond, slow)
		},
	} {
		inBubble(t, func(t *testing.T) {
			g := grouptest.New(t, failover.Config{Retry: withTimeout})
			if n := failures(g, func(serve func(context.Context, failover.Endpoint) error) func(int) error {
				return func(int) error { return doWithin(t.Context(), g, 10*time.Second, serve) }
			}); n > 0 {
				t.Errorf("%s: %d calls failed", name, n)
			}
		})
	}
}

func TestOldestCallProbesAClosedPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, back, arrived := grouptest.New(t, failover.Config{}), time.Now().Add(4*time.Second), make(chan int, 10)
		failuresOf(cap(arrived), 300*time.Millisecond, func(i int) error {
			return g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
				if time.Now().Before(back) {
					return grouptest.ErrClosedPort
				}
				arrived <- i
				return answerIn(ctx, 50*time.Millisecond, nil)
			})
		})
		if first, next := <-arrived, <-arrived; first != 0 || next > 2 {
			t.Errorf("calls %d and %d have arrived first", first, next)
		}
	})
}

func TestBacklogDrainsAfterACacheHit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, up := grouptest.New(t, failover.Config{}), time.Now().Add(4*time.Second)
		var served atomic.Int64
		failed := failuresOf(400, 10*time.Millisecond, func(int) error {
			return doWithin(t.Context(), g, 10*time.Second, func(ctx context.Context, _ failover.Endpoint) error {
				switch {
				case time.Now().Before(up):
					return refusesConnections(ctx)
				case served.Add(1) == 1:
					return answerIn(ctx, 4*time.Millisecond, nil)
				}
				return answerIn(ctx, 80*time.Millisecond, nil)
			})
		})
		if failed > 0 {
			t.Errorf("%d calls failed at a server whose first response was its fastest", failed)
		}
	})
}
