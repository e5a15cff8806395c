package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// standbyFleet is a fleet that calls a primary and a healthy standby, which takes 150 to 450 ms.
type standbyFleet struct {
	groups []*failover.Group
	rate   float64 // calls a second of all replicas together
	writes float64 // share of the calls that must not be repeated
	random *rand.Rand
}

// standbyCounts is what has happened to the calls of a period.
type standbyCounts struct{ calls, failed, atPrimary atomic.Int64 }

func newStandbyFleet(t testing.TB, members []*gossip.Cluster, c failover.Config, rate, writes float64) *standbyFleet {
	f := &standbyFleet{rate: rate, writes: writes, random: rand.New(rand.NewPCG(1, 2))}
	if c.Endpoints == nil {
		c.Endpoints = []failover.Endpoint{{Name: "primary"}, {Name: "standby", Priority: 1}}
	}
	for _, c.Cluster = range members {
		g := grouptest.New(t, c)
		t.Cleanup(func() { _ = g.Close() })
		f.groups = append(f.groups, g)
	}
	f.run(10*time.Second, "")
	return f
}

var standaloneReplica = []*gossip.Cluster{nil}

// run makes calls for d while the primary has one of the serverFaults, or none.
func (f *standbyFleet) run(d time.Duration, fault string) *standbyCounts {
	var all sync.WaitGroup
	n := new(standbyCounts)
	for range arrival.Poisson(context.Background(), f.random.ExpFloat64, f.rate, d) {
		g, write := f.groups[f.random.IntN(len(f.groups))], f.random.Float64() < f.writes
		ctx, latency := context.Background(), time.Duration(150+f.random.IntN(300))*time.Millisecond
		if write {
			ctx = attempts.Unrepeatable(ctx)
		}
		n.calls.Add(1)
		all.Go(func() {
			if doWithin(ctx, g, 10*time.Second, func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "primary" {
					n.atPrimary.Add(1)
				}
				if e.Name != "primary" || fault == "" {
					return answerIn(ctx, latency, nil)
				}
				err := serverFaults[fault](ctx)
				if write && fault != "refused" {
					return retry.Permanent(err)
				}
				return err
			}) != nil {
				n.failed.Add(1)
			}
		})
	}
	all.Wait()
	return n
}

// wantsFailback checks that nearly all calls go to the recovered primary after the given time.
func (f *standbyFleet) wantsFailback(t testing.TB, after time.Duration) {
	t.Helper()
	f.run(after, "")
	if n := f.run(10*time.Second, ""); n.atPrimary.Load() < n.calls.Load()*9/10 {
		t.Errorf("%v after its recovery the primary gets %d of %d calls", after, n.atPrimary.Load(), n.calls.Load())
	}
}

func TestStandbyWithVaryingLatencyServesAllCalls(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, zone := range []string{"", "other"} {
		for _, rate := range []float64{1, 10, 1000} {
			inBubble(t, func(t *testing.T) {
				c := failover.Config{Retry: withTimeout, Endpoints: []failover.Endpoint{{Name: "primary"}, {Name: "standby", Priority: 1, Zone: zone}}}
				if n := newStandbyFleet(t, standaloneReplica, c, rate, 0).run(20*time.Second, "503"); n.failed.Load() > 0 {
					t.Errorf("zone %q, %v calls a second: %d calls failed", zone, rate, n.failed.Load())
				}
			})
		}
	}
}

func TestProbesCostFewCalls(t *testing.T) {
	for name, tc := range map[string]struct {
		config   failover.Config
		fault    string
		writes   float64
		lost     int64 // at most, in five minutes after the first 30 s
		failback time.Duration
	}{
		"reads probe a 503":             {failover.Config{Retry: withTimeout}, "503", 0.5, 0, 20 * time.Second},
		"reads probe a hang":            {failover.Config{Retry: withTimeout}, "hang", 0.5, 0, 30 * time.Second},
		"reads without a timeout":       {failover.Config{}, "hang", 0, 0, 30 * time.Second},
		"writes probe a closed port":    {failover.Config{Retry: withTimeout}, "refused", 1, 0, 20 * time.Second},
		"only writes, 503":              {failover.Config{Retry: withTimeout}, "503", 1, 13, 30 * time.Second},
		"only writes, hang":             {failover.Config{Retry: withTimeout}, "hang", 1, 13, 30 * time.Second},
		"errors that are never retried": {failover.Config{Retry: withTimeout}, "permanent", 0, 13, 30 * time.Second},
		"OpenTimeout sets the pace":     {failover.Config{Breaker: breaker.Config{OpenTimeout: 3 * time.Second}}, "503", 1, 100, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				f := newStandbyFleet(t, standaloneReplica, tc.config, 5, tc.writes)
				f.run(30*time.Second, tc.fault)
				if n := f.run(5*time.Minute, tc.fault); n.failed.Load() > tc.lost {
					t.Errorf("%d calls failed, want at most %d", n.failed.Load(), tc.lost)
				}
				if is := grouptest.State(t, f.groups[0], "primary"); is.State == breaker.Closed {
					t.Errorf("the primary looks healthy: %+v", is)
				}
				f.wantsFailback(t, tc.failback)
			})
		})
	}
}

func TestFleetSharesProbesThatCostCalls(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, fault := range []string{"503", "hang"} {
		for _, rate := range []float64{2, 40} {
			t.Run(fmt.Sprint(fault, " at ", rate), func(t *testing.T) {
				testenv.Sample(t, (fault == "503") == (rate == 2))
				inVirtualFleet(t, 12, func(t testing.TB, members []*gossip.Cluster) {
					f := newStandbyFleet(t, members, failover.Config{Retry: withTimeout}, rate, 1)
					first := f.run(30*time.Second, fault).failed.Load()
					later := f.run(3*time.Minute, fault).failed.Load()
					if t.Logf("%d calls failed in the first 30 s, and %d in the next 3 minutes", first, later); later > 15 {
						t.Error("want at most 15")
					}
					for minutes := 0; f.run(time.Minute, "").atPrimary.Load() == 0; minutes++ {
						if minutes == 30 {
							t.Fatal("the primary gets no probe")
						}
					}
					f.wantsFailback(t, 30*time.Second)
				})
			})
		}
	}
}

// TestSpilloverYieldsToMembersThatPreferTheStandby has no zones, so only the cluster can tell that
// the standby has callers of its own.
func TestSpilloverYieldsToMembersThatPreferTheStandby(t *testing.T) {
	inVirtualFleet(t, 4, func(t testing.TB, members []*gossip.Cluster) {
		f := newStandbyFleet(t, members[:2], failover.Config{Retry: withTimeout}, 10, 0)
		standby := upstream.Resolve(members[0], "svc").Endpoint("standby")
		if f.run(15*time.Second, "503"); standby.Advice().OwnCallers {
			t.Error("spillover traffic counts as the standby's own")
		}
		reversed := failover.Config{Retry: withTimeout, Endpoints: []failover.Endpoint{{Name: "primary", Priority: 1}, {Name: "standby"}}}
		f.groups = append(f.groups, newStandbyFleet(t, members[2:], reversed, 10, 0).groups...)
		if f.run(15*time.Second, ""); !standby.Advice().OwnCallers {
			t.Error("the standby's own callers are unknown")
		}
	})
}
