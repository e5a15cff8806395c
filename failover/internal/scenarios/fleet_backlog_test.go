package scenarios

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// serialServer has one worker, which also works on the requests that their callers have abandoned.
type serialServer struct {
	mu      sync.Mutex
	free    time.Time     // when the worker has finished its queue
	longest time.Duration // the highest latency so far
}

// taking returns a handler whose requests need the given work.
func (s *serialServer) taking(work time.Duration) *func(context.Context) error {
	return new(func(ctx context.Context) error {
		s.mu.Lock()
		latency := max(time.Until(s.free), 0) + work
		s.free = time.Now().Add(latency)
		s.longest = max(s.longest, latency)
		s.mu.Unlock()
		return testbed.Sleep(ctx, latency)
	})
}

func TestQuietFleetReleasesOneBacklog(t *testing.T) {
	testenv.ThoroughOnly(t)
	inVirtualFleet(t, 30, func(t testing.TB, members []*gossip.Cluster) {
		var server serialServer
		up := server.taking(11 * time.Millisecond)
		l := newFleetLoad(t, members, failover.Config{})
		l.fault.Store(up)
		l.run(fleetWarmUp)
		l.fault.Store(new(serverFaults["refused"]))
		l.run(4 * time.Second)
		l.fault.Store(up)
		l.run(12 * time.Second)
		l.pending.Wait()
		t.Logf("%d calls fail, and latency reaches %v", l.failed.Load(), server.longest)
		if l.failed.Load() > 2 || server.longest >= time.Second {
			t.Error("the backlog has overloaded the server")
		}
	})
}

// One replica makes 80 % of the calls, and the standby has the capacity for all of them.
func TestBusyReplicaGetsUnusedCapacity(t *testing.T) {
	inVirtualFleet(t, 5, func(t testing.TB, members []*gossip.Cluster) {
		l := newFleetLoad(t, members, failover.Config{Endpoints: []failover.Endpoint{{Name: "primary"}, {Name: "standby", Priority: 1, Capacity: 60}}})
		for i := range 1000 {
			g := l.groups[max(i%20-15, 0)]
			l.pending.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				err := g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
					if e.Name == "primary" && i >= 250 {
						return serverFaults["503"](ctx)
					}
					time.Sleep(10 * time.Millisecond)
					return nil
				})
				if err != nil {
					l.failed.Add(1)
				}
			})
			time.Sleep(20 * time.Millisecond)
		}
		l.pending.Wait()
		if n := l.failed.Load(); n > 0 {
			t.Errorf("%d calls fail", n)
		}
	})
}

// Calls with a short deadline expire in the queue, which must not cost the others their places.
func TestBriefOverloadKeepsPatientCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var server serialServer
		up, halved := server.taking(10*time.Millisecond), server.taking(25*time.Millisecond)
		l := newFleetLoad(t, []*gossip.Cluster{nil}, failover.Config{})
		l.fault.Store(up)
		l.run(fleetWarmUp)
		l.fault.Store(halved)
		time.AfterFunc(7*time.Second, func() { l.fault.Store(up) })
		l.pending.Go(func() {
			for range 16 {
				ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
				_ = l.groups[0].Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return (*up)(ctx) })
				<-ctx.Done()
				cancel()
			}
		})
		l.run(20 * time.Second)
		l.pending.Wait()
		if n := l.failed.Load(); n > 0 {
			t.Errorf("%d calls with a deadline of 10 s fail", n)
		}
	})
}
