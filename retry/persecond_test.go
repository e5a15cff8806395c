package retry_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// keepTryingPolicies returns a policy for each replica. Several replicas form a cluster.
func keepTryingPolicies(t testing.TB, replicas int, perSecond float64) (policies []retry.Policy) {
	config := retry.BudgetConfig{Service: "payments", PerSecond: perSecond}
	if replicas == 1 {
		return []retry.Policy{{KeepTrying: true, Budget: retry.NewBudget(config)}}
	}
	for _, m := range live.Form(t, replicas, gossip.Config{Cluster: "fleet"}) {
		config.Cluster = m
		policies = append(policies, retry.Policy{KeepTrying: true, Budget: retry.NewBudget(config)})
	}
	time.Sleep(5 * time.Second)
	return policies
}

// TestKeepTryingObeysPerSecond makes calls during a fault. They must all succeed after it, although
// no new call earns tokens then.
func TestKeepTryingObeysPerSecond(t *testing.T) {
	testenv.ThoroughOnly(t)
	nettest.SkipUnderRace(t)
	const (
		perSecond = 4
		calls     = 400
		fault     = 20 * time.Second
	)
	for name, tc := range map[string]struct {
		replicas, callers int
		succeeds          int64         // of ten attempts during the fault; with few, the cluster may turn retries off
		gap               time.Duration // between two calls
		minUse            float64       // of the limit during the fault
	}{
		"alone":           {replicas: 1, callers: 1, gap: fault / calls, minUse: 0.7},
		"alone, a batch":  {replicas: 1, callers: 1, minUse: 0.7},
		"a cluster":       {replicas: 4, callers: 4, succeeds: 7, gap: fault / calls, minUse: 0.7},
		"one busy member": {replicas: 4, callers: 1, succeeds: 7, gap: fault / calls, minUse: 0.4},
		"a shared outage": {replicas: 8, callers: 8, gap: 5 * time.Millisecond, minUse: 0.5},
	} {
		t.Run(name, func(t *testing.T) {
			nettest.InVirtualTime(t, func(t testing.TB) {
				policies := keepTryingPolicies(t, tc.replicas, perSecond)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				began := time.Now()
				var sent, failed atomic.Int64
				send := func(context.Context) error {
					n := sent.Add(1)
					if time.Since(began) < fault && n%10 >= tc.succeeds {
						return errFleetServer
					}
					return nil
				}
				checkRetries := func(minUse float64) {
					retries := float64(sent.Load() - calls)
					limit := perSecond * time.Since(began).Seconds()
					t.Logf("%v retries under a limit of %.0f", retries, limit)
					// Members learn the fleet's rate with a delay, and each has a burst of one.
					if retries > 1.1*limit+float64(tc.replicas) {
						t.Error("the limit is exceeded")
					}
					if retries < minUse*limit {
						t.Error("too much of the limit is unused")
					}
				}

				var pending sync.WaitGroup
				for i := range calls {
					pending.Go(func() {
						err := retry.Do(ctx, policies[i%tc.callers], send)
						if err != nil {
							failed.Add(1)
						}
					})
					time.Sleep(tc.gap)
				}
				time.Sleep(fault - time.Since(began))
				checkRetries(tc.minUse)
				pending.Wait()
				checkRetries(0)
				if failed.Load() > 0 {
					t.Errorf("%d calls have failed", failed.Load())
				}
			})
		})
	}
}

// The limit delays neither the first attempt that is sent, nor the end of the call shortly before its deadline.
func TestKeepTryingWithExhaustedPerSecond(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		policy := keepTryingPolicies(t, 1, 0.001)[0]
		for _, want := range []int{2, 1} { // the first call spends the burst
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			sent := 0
			err := retry.Do(ctx, policy, func(context.Context) error {
				if time.Since(began) < 5*time.Second {
					return &breaker.OpenError{}
				}
				sent++
				return errFleetServer
			})
			if left := time.Minute - time.Since(began); sent != want || left < 250*time.Millisecond || left > time.Second {
				t.Errorf("%d attempts in %v, want %d in a minute", sent, time.Since(began), want)
			}
			if !errors.Is(err, errFleetServer) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the error is %v", err)
			}
		}
	})
}
