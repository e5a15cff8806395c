package quota_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// job is a workload whose workers wait for a quota on some members of a fleet. They want several
// times the limit. The provider rejects nothing, so the limiter has only its own count.
type job struct {
	limit         quota.Limit
	cost          float64 // of each call
	members, busy int
}

// usage runs the job, and returns the fraction of the limit that it uses once it has settled.
func (j job) usage(t testing.TB, members []*gossip.Cluster) float64 {
	const (
		warmUp   = time.Minute
		measured = time.Minute
		latency  = 20 * time.Millisecond
	)
	perSecond := j.limit.Count / j.limit.Per.Seconds() / j.cost
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), warmUp+2*measured)
	defer cancel()
	var workers sync.WaitGroup
	var admitted atomic.Int64
	for _, m := range members[:j.busy] {
		l := openLimiter(t, m, "api", j.limit)
		for range max(int(perSecond/12), 4) {
			workers.Go(func() {
				for ; time.Since(began) < warmUp+measured; time.Sleep(latency) {
					if l.WaitN(ctx, int(j.cost)) != nil {
						continue
					}
					if since := time.Since(began) - warmUp; since >= 0 && since < measured {
						admitted.Add(1)
					}
				}
			})
		}
	}
	workers.Wait()
	return float64(admitted.Load()) / (perSecond * measured.Seconds())
}

// check checks that the job neither exceeds the limit nor leaves it unused.
func (j job) check(t *testing.T) {
	live.InFleet(t, j.members, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		used := j.usage(t, members)
		t.Logf("%+v, a cost of %v, %d of %d members busy: %.1f %% used", j.limit, j.cost, j.busy, j.members, 100*used)
		if used < .95 || used > 1.04 {
			t.Error("want 95 to 104 %")
		}
	})
}

// TestFleetUsesTheLimit covers jobs in which one report carries much of the provider's burst.
func TestFleetUsesTheLimit(t *testing.T) {
	for name, j := range map[string]job{
		"one busy member":        {quota.Limit{Count: 50, Per: time.Second}, 1, 6, 1},
		"a short period":         {quota.Limit{Count: 500, Per: 5 * time.Second}, 1, 3, 1},
		"a small burst":          {quota.Limit{Count: 6000, Per: time.Minute, Burst: 10}, 1, 4, 2},
		"weighted calls":         {quota.Limit{Count: 5000, Per: time.Second}, 100, 3, 1},
		"calls exceed the burst": {quota.Limit{Count: 30000, Per: time.Minute, Burst: 20}, 100, 5, 5},
	} {
		t.Run(name, j.check)
	}
}

// drawJob returns the job for a seed. Its limit allows 5 to 300 calls per second.
func drawJob(seed uint64) job {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(values ...float64) float64 { return values[r.IntN(len(values))] }
	j := job{cost: pick(1, 1, 7, 500), members: 2 + r.IntN(9)}
	j.busy = 1 + r.IntN(1+r.IntN(j.members)) // Few busy members are the harder case.
	rate := j.cost * math.Round(5*math.Pow(60, r.Float64()))
	seconds := pick(1, 1, 2, 5, 10, 60)
	j.limit = quota.Limit{
		Count: rate * seconds,
		Per:   time.Duration(seconds) * time.Second,
		Burst: math.Ceil(rate * pick(0, 0, .02, .2, 1, 2)),
	}
	return j
}

// TestFleetUsesAnyLimit is TestFleetUsesTheLimit with drawn jobs.
func TestFleetUsesAnyLimit(t *testing.T) {
	seeds := testenv.Size[uint64](4, 12)
	if testenv.Slow() {
		seeds = 120
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), drawJob(seed).check)
	}
}
