package routing

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// flakyPair is two pods that share 50 reads a second. After 20 s, the first fails a part of its requests.
type flakyPair struct {
	fails    float64
	capacity float64 // of each pod
}

// run calls the pods with one group for each cluster, which may be nil. For the calls from 20 to 60 s
// after the fault began, it returns the share that failed, the median latency, and the first pod's
// requests for each call.
func (p flakyPair) run(t testing.TB, clusters []*gossip.Cluster) (failed float64, median time.Duration, atFlaky float64) {
	const onset, from, end = 20 * time.Second, 40 * time.Second, 80 * time.Second
	start := time.Now()
	pods, queues := calltest.Pods(2), map[string]*testbed.Queue{}
	for i := range pods {
		q := &testbed.Queue{Capacity: p.capacity, StateAt: func(at time.Duration) testbed.State {
			if i == 0 && at >= onset {
				return testbed.State{Share: 1, Fails: p.fails}
			}
			return testbed.State{Share: 1}
		}}
		q.Begin(start)
		pods[i].URL, queues[pods[i].Name] = "http://"+pods[i].Name, q
	}
	base := calltest.Respond(func(r *http.Request) int {
		if queues[r.URL.Host].Handle(r.Context(), "") != nil {
			return http.StatusServiceUnavailable
		}
		time.Sleep(30 * ms)
		return http.StatusOK
	})
	var reads []func(context.Context) error
	for _, cluster := range clusters {
		g := calltest.NewGroup(t, failover.Config{Endpoints: pods, Cluster: cluster})
		reads = append(reads, calltest.Request(failoverhttp.NewTransport(g, base), http.MethodGet))
	}

	var mu sync.Mutex
	var latencies []time.Duration
	arrivals := testbed.Arrivals(random.Uint64(), 0, 50, end)
	testbed.Drive(t.Context(), start, arrivals, func(i int) {
		lost := calltest.Failures(1, 0, 10*time.Second, reads[i%len(reads)])
		if arrivals[i] < from {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		failed += float64(lost)
		latencies = append(latencies, time.Since(start)-arrivals[i])
	})
	slices.Sort(latencies)
	calls := len(latencies)
	requests := testbed.Count(queues[pods[0].Name].Arrived(), from, end)
	return failed / float64(calls), latencies[calls/2], float64(requests) / float64(calls)
}

func TestAnEjectionDoesNotOverloadTheSibling(t *testing.T) {
	for name, c := range map[string]struct {
		flakyPair
		maxAtFlaky float64
	}{
		"the sibling queues":   {flakyPair{fails: .35, capacity: 37}, 1},
		"the sibling has room": {flakyPair{fails: .6, capacity: 150}, .15},
		"the pod is dead":      {flakyPair{fails: 1, capacity: 70}, .15},
	} {
		check := func(t testing.TB, clusters []*gossip.Cluster) {
			failed, median, atFlaky := c.run(t, clusters)
			if failed > .02 || median > 600*ms {
				t.Errorf("%.3f of the calls have failed, and the median latency is %v", failed, median)
			}
			if atFlaky > c.maxAtFlaky {
				t.Errorf("the bad pod has got %.2f of the calls", atFlaky)
			}
		}
		calltest.InVirtualTime(t, name, func(t *testing.T) { check(t, []*gossip.Cluster{nil}) })
		t.Run(name+" in a cluster", func(t *testing.T) { live.InFleet(t, 3, gossip.Config{Cluster: "shop"}, check) })
	}
}
