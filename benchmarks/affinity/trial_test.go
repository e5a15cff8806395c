package affinity

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	podCount = 8
	replicas = 10
	keyCount = 2000
	rate     = 400 // calls a second, of all replicas
	deadline = time.Second
	warmup   = 15 * time.Second
	measured = 20 * time.Second

	// These parameters of the Zipf distribution make a little over half of the calls miss a
	// single cache, while the caches together hold most of what is asked for.
	zipfExponent, zipfOffset = 1.1, 10
)

// A scenario is what happens after the warm-up.
type scenario struct {
	hotShare    float64 // share of the calls that have one and the same key
	hangs, slow bool    // the fault of one pod
}

// result has the figures of the calls after the warm-up.
type result struct {
	missPercent float64
	busiest     float64 // requests at the busiest pod, as a multiple of the mean
	failed      float64
	mean, p99   float64 // latency in ms, including that of failed calls
}

// run measures one client in one scenario. The seed determines the calls, and which pod is faulty.
func run(t *testing.T, c client, s scenario, seed uint64) (r result) {
	nettest.InVirtualTime(t, func(tb testing.TB) {
		var addresses []string
		var pods []*pod
		for i := range podCount {
			addresses = append(addresses, fmt.Sprintf("pod-%d:443", i))
			pods = append(pods, startPod(tb))
		}
		fleet := c.start(tb, addresses, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return pods[slices.Index(addresses, address)].listener.DialContext(ctx)
		}))
		endWarmup := testbed.Event{At: warmup, Do: func() {
			pods[seed%podCount].hangs.Store(s.hangs)
			pods[seed%podCount].slow.Store(s.slow)
			for _, p := range pods {
				p.resetCounts()
			}
		}}
		latencies, failed := drive(tb.Context(), fleet, s, seed, endWarmup)
		r = summarize(pods, latencies, failed)
	})
	return r
}

// drive makes the calls. It returns the latencies in ms and the failures of those after the warm-up.
func drive(ctx context.Context, fleet []replica, s scenario, seed uint64, endWarmup testbed.Event) (latencies []float64, failed int) {
	times := testbed.Arrivals(seed, 0, rate, warmup+measured)
	random := rand.New(rand.NewPCG(seed, 1))
	zipf := rand.NewZipf(random, zipfExponent, zipfOffset, keyCount-1)
	keys, callers := make([]string, len(times)), make([]replica, len(times))
	for i, at := range times {
		callers[i] = fleet[random.IntN(len(fleet))]
		keys[i] = fmt.Sprint(seed, "-", zipf.Uint64())
		if at >= warmup && random.Float64() < s.hotShare {
			keys[i] = fmt.Sprint(seed, "-hot")
		}
	}
	var mu sync.Mutex
	testbed.Drive(ctx, time.Now(), times, func(i int) {
		ctx, cancel := context.WithTimeout(ctx, deadline)
		defer cancel()
		began := time.Now()
		err := callers[i](ctx, keys[i])
		if times[i] < warmup {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		latencies = append(latencies, 1000*time.Since(began).Seconds())
		if err != nil {
			failed++
		}
	}, endWarmup)
	return latencies, failed
}

func summarize(pods []*pod, latencies []float64, failed int) result {
	var hits, misses, requests, busiest, total float64
	for _, p := range pods {
		hits += float64(p.hits.Load())
		misses += float64(p.misses.Load())
		requests += float64(p.requests.Load())
		busiest = max(busiest, float64(p.requests.Load()))
	}
	for _, latency := range latencies {
		total += latency
	}
	slices.Sort(latencies)
	return result{
		missPercent: 100 * misses / (hits + misses),
		busiest:     busiest * podCount / requests,
		failed:      float64(failed),
		mean:        total / float64(len(latencies)),
		p99:         latencies[len(latencies)*99/100],
	}
}
