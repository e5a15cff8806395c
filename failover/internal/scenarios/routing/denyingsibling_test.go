package routing

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
)

// checkShareAfterRestart restarts the only working pod, whose sibling denies all calls much faster than
// it serves them.
func checkShareAfterRestart(t testing.TB, members []*gossip.Cluster, interval, latency time.Duration) {
	pods := calltest.Pods(2)
	for i := range pods {
		pods[i].URL = "http://" + pods[i].Name
	}
	var down atomic.Bool
	base := calltest.Respond(func(r *http.Request) int {
		if r.URL.Host != pods[0].Name {
			return http.StatusForbidden
		}
		if down.Load() {
			return 0
		}
		time.Sleep(latency)
		return http.StatusOK
	})
	var clients []func(context.Context) error
	for _, member := range members {
		g := calltest.NewGroup(t, failover.Config{Cluster: member, Endpoints: pods})
		clients = append(clients, calltest.Request(failoverhttp.NewTransport(g, base), http.MethodGet))
	}
	var next atomic.Int64
	failedShare := func(length time.Duration) float64 {
		calls := int(length / interval)
		failed := calltest.Failures(calls, interval, 5*time.Second, func(ctx context.Context) error {
			return clients[int(next.Add(1))%len(clients)](ctx)
		})
		return float64(failed) / float64(calls)
	}
	failedShare(10 * time.Second)
	down.Store(true)
	failedShare(6 * time.Second)
	down.Store(false)
	failedShare(45 * time.Second)
	failed := failedShare(15 * time.Second)
	t.Logf("%.0f %% of the calls fail", 100*failed)
	if failed > 0.6 {
		t.Error("want about half, as with round robin")
	}
}

// Fast errors must make the working pod neither look slow, nor look as if its requests piled up.
func TestARestartedPodReturnsBesideOneThatDeniesAllCalls(t *testing.T) {
	for _, latency := range []time.Duration{20 * ms, 400 * ms} {
		calltest.InVirtualTime(t, fmt.Sprint("alone, ", latency), func(t *testing.T) {
			checkShareAfterRestart(t, []*gossip.Cluster{nil}, 20*ms, latency)
		})
		t.Run(fmt.Sprint("in a cluster, ", latency), func(t *testing.T) {
			live.InFleet(t, 3, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
				checkShareAfterRestart(t, members, 20*ms, latency)
			})
		})
	}
}
