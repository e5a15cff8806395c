package scenarios

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// taking returns a handler whose requests need the given work of a server.
func taking(s *calltest.FIFOServer, work time.Duration) *func(context.Context) error {
	return new(func(ctx context.Context) error { return testbed.Sleep(ctx, s.Occupy(work)) })
}

func TestQuietFleetReleasesOneBacklog(t *testing.T) {
	testenv.ThoroughOnly(t)
	inVirtualFleet(t, 30, func(t testing.TB, members []*gossip.Cluster) {
		var server calltest.FIFOServer
		up := taking(&server, 11*time.Millisecond)
		l := newFleetLoad(t, members, failover.Config{})
		l.fault.Store(up)
		l.run(fleetWarmUp)
		l.fault.Store(new(serverFaults["refused"]))
		l.run(4 * time.Second)
		l.fault.Store(up)
		l.run(12 * time.Second)
		l.pending.Wait()
		t.Logf("%d calls fail, and latency reaches %v", l.failed.Load(), server.Longest())
		if l.failed.Load() > 2 || server.Longest() >= time.Second {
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
		var server calltest.FIFOServer
		up, halved := taking(&server, 10*time.Millisecond), taking(&server, 25*time.Millisecond)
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
