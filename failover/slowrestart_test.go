package failover_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// inFleets runs a test in virtual time with one group alone, and then with clusters of the given sizes.
func inFleets(t *testing.T, c failover.Config, sizes []int, test func(testing.TB, []*failover.Group)) {
	nettest.SkipUnderRace(t)
	t.Run("alone", func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) { test(t, []*failover.Group{grouptest.New(t, c)}) })
	})
	for _, size := range sizes {
		t.Run(fmt.Sprint(size, " members"), func(t *testing.T) {
			live.InFleet(t, size, gossip.Config{Cluster: "test"}, func(t testing.TB, members []*gossip.Cluster) {
				var groups []*failover.Group
				for _, m := range members {
					c.Cluster = m
					groups = append(groups, grouptest.New(t, c))
				}
				test(t, groups)
			})
		})
	}
}

// callInTurn makes n calls, a gap apart, with the groups in turn. It returns how many have failed.
func callInTurn(groups []*failover.Group, n int, gap, deadline time.Duration, attempt func(ctx context.Context, call int, e failover.Endpoint) error) int {
	var failed atomic.Int32
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), deadline)
			defer cancel()
			if groups[i%len(groups)].Do(ctx, func(ctx context.Context, e failover.Endpoint) error { return attempt(ctx, i, e) }) != nil {
				failed.Add(1)
			}
		})
		time.Sleep(gap)
	}
	calls.Wait()
	return int(failed.Load())
}

// succeedAfter is an attempt that succeeds after d.
func succeedAfter(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A server whose responses take 10 to 30 s refuses connections for 3 s. A plain client loses 30 calls.
func TestARestartOfASlowServerIsWaitedOut(t *testing.T) {
	inFleets(t, failover.Config{}, testenv.Size([]int{3}, []int{3, 10}), func(t testing.TB, groups []*failover.Group) {
		began := time.Now()
		failed := callInTurn(groups, 1200, 100*ms, time.Minute, func(ctx context.Context, call int, _ failover.Endpoint) error {
			if at := time.Since(began); at >= 70*time.Second && at < 73*time.Second {
				return grouptest.ErrClosedPort
			}
			return succeedAfter(ctx, 10*time.Second+time.Duration(call*37%100)*200*ms)
		})
		if failed > 5 {
			t.Errorf("%d of 1,200 calls failed, want at most 5", failed)
		}
	})
}

// A probe that takes long shows no recovery if the server used to be fast, or if it fails slowly.
func TestASlowProbeAloneClosesNoBreaker(t *testing.T) {
	for name, tc := range map[string]struct {
		usual time.Duration
		fault func(ctx context.Context, age time.Duration) error
	}{
		"a fast server returns and hangs": {20 * ms, func(ctx context.Context, age time.Duration) error {
			if age < 3*time.Second {
				return grouptest.ErrClosedPort
			}
			return succeedAfter(ctx, time.Hour)
		}},
		"a slow server fails slowly": {2 * time.Second, func(context.Context, time.Duration) error {
			time.Sleep(2 * time.Second)
			return grouptest.ErrDown
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inFleets(t, failover.Config{}, []int{3}, func(t testing.TB, groups []*failover.Group) {
				var late atomic.Int32
				onset := time.Now().Add(10 * time.Second)
				callInTurn(groups, 2500, 20*ms, 10*time.Second, func(ctx context.Context, _ int, _ failover.Endpoint) error {
					age := time.Since(onset)
					if age < 0 {
						return succeedAfter(ctx, tc.usual)
					}
					if age > 10*time.Second {
						late.Add(1)
					}
					return tc.fault(ctx, age)
				})
				if late.Load() > 150 {
					t.Errorf("the server got %d of the last 1,500 calls, want at most 150", late.Load())
				}
			})
		})
	}
}

// A server that takes 2 s accepts connections 5 s before it is ready, and loses the requests of that time.
// Calls with a deadline of a minute can wait for a probe, and should.
func TestCallsWaitForAProbeIfTheyCan(t *testing.T) {
	inFleets(t, failover.Config{}, nil, func(t testing.TB, groups []*failover.Group) {
		began := time.Now()
		failed := callInTurn(groups, 800, 50*ms, time.Minute, func(ctx context.Context, _ int, _ failover.Endpoint) error {
			switch at := time.Since(began); {
			case at < 10*time.Second, at >= 18*time.Second:
				return succeedAfter(ctx, 2*time.Second)
			case at < 13*time.Second:
				return grouptest.ErrClosedPort
			}
			return succeedAfter(ctx, time.Hour)
		})
		if failed > 15 {
			t.Errorf("%d of 800 calls failed, want at most 15", failed)
		}
	})
}
