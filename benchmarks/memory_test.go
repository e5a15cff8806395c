package benchmarks

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"testing"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/retrypolicy"
	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// TestMemory measures the heap that a service retains after its first call, and the increase per
// additional endpoint. With a cluster, the figure covers two members in this process, the caller
// and one other, and both are aggregators. A service has no goroutine of its own, but without a
// cluster one runs intermittently until 10 s after the last call.
func TestMemory(t *testing.T) {
	if testing.Short() || testenv.RaceDetector {
		t.Skip("waits for a cluster; the race detector takes memory of its own")
	}
	const alone, more = 2000, 7
	var within, without [2]float64
	for i, endpoints := range []int{1, 1 + more} {
		within[i] = eachInCluster(t, 2, endpoints, func() retry.Policy { return retry.Policy{} })
		without[i] = each(t, alone, 12*time.Second, func(n int) any { return used(t, failover.Config{}, n, endpoints) })
	}
	localBudget := eachInCluster(t, 2, 1, func() retry.Policy { return retry.Policy{Budget: retry.NewBudget(retry.BudgetConfig{})} })
	third := eachInCluster(t, 3, 1, func() retry.Policy { return retry.Policy{} })
	t.Log("| held on the heap | bytes a service with one endpoint | each further endpoint |") // as in README.md
	t.Log("|---|---|---|")
	for _, row := range []struct {
		name        string
		bytes, most [2]float64 // limits: with one endpoint, and per additional one
	}{{"in a cluster", within, [2]float64{13_700, 4_800}}, {"without a cluster", without, [2]float64{6_800, 3_900}}} {
		one, further := row.bytes[0], (row.bytes[1]-row.bytes[0])/more
		t.Logf("| %s | %.0f | %.0f |", row.name, one, further)
		if one > row.most[0] || further > row.most[1] {
			t.Errorf("%s: the limits are %.0f and %.0f", row.name, row.most[0], row.most[1])
		}
	}
	t.Logf("| in a cluster, with a retry budget that is not shared | %.0f | |", localBudget)
	if localBudget > 11_900 {
		t.Error("in a cluster, with a retry budget that is not shared: the limit is 11900")
	}
	t.Logf("| at each further aggregator, which does not call it | %.0f | |", third-within[0])
	t.Logf("| gobreaker, rolling window | %.0f | |", each(t, alone, 0, func(int) any {
		return gobreaker.NewCircuitBreaker[any](gobreaker.Settings{Interval: 10 * time.Second, BucketPeriod: time.Second})
	}))
	t.Logf("| failsafe-go's retry, budget and breaker | %.0f | |", each(t, alone, 0, func(int) any {
		return failsafe.With(guarded(retrypolicy.NewBuilder[any](), nil)...)
	}))
}

// eachInCluster returns the heap that a service retains in a new cluster. The subtest closes that cluster,
// whose state would otherwise go on changing during the later measurements.
func eachInCluster(t *testing.T, members, endpoints int, policy func() retry.Policy) (bytes float64) {
	const services = 256
	t.Run(fmt.Sprintf("%d members, %d endpoints", members, endpoints), func(t *testing.T) {
		c := clusterOf(t, members)
		bytes = each(t, services, 2*time.Second, func(n int) any {
			return used(t, failover.Config{Cluster: c, Retry: policy()}, n, endpoints)
		})
	})
	return bytes
}

// used returns the group of the n-th service, after its first call.
func used(t *testing.T, config failover.Config, n, endpoints int) *failover.Group {
	for i := range endpoints {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{Name: fmt.Sprint("endpoint", i)})
	}
	g, err := failover.New(fmt.Sprint("service", n), config)
	if err != nil {
		t.Fatal(err)
	}
	_ = g.Do(context.Background(), func(context.Context, failover.Endpoint) error { return nil })
	return g
}

// each returns the heap that each of n objects retains after a delay.
func each(t *testing.T, n int, while time.Duration, build func(int) any) float64 {
	before, goroutines := heap(), runtime.NumGoroutine()
	things := make([]any, n)
	for i := range things {
		things[i] = build(i)
	}
	time.Sleep(while)
	if more := runtime.NumGoroutine() - goroutines; more > 20 { // The number of the cluster's goroutines varies.
		t.Errorf("%d things have %d goroutines", n, more)
	}
	held := float64(heap()) - float64(before)
	runtime.KeepAlive(things)
	return held / float64(n)
}

// heap returns the minimum of several readings, because messages in transit add noise.
func heap() uint64 {
	least := uint64(math.MaxUint64)
	for range 5 {
		runtime.GC()
		runtime.GC() // frees what finalizers and pools still held
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		least = min(least, m.HeapAlloc)
		time.Sleep(60 * time.Millisecond)
	}
	return least
}
