package failoverhttp_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

// TestNoWorseThanStandalone compares two small fleets, with and without a cluster, that call the
// same two servers while the preferred one dies. Both servers are occasionally slow, and their
// Capacity is not configured.
func TestNoWorseThanStandalone(t *testing.T) {
	nettest.SkipUnderRace(t)
	nettest.InVirtualTime(t, noWorseThanAlone)
}

func noWorseThanAlone(t testing.TB) {
	var dead atomic.Bool
	var endpoints []failover.Endpoint
	routes := map[string]*http.Transport{}
	for i, name := range []string{"near", "far"} {
		addr := name + ":80"
		routes[addr] = pipeServer(t, func(_ int, _ http.ResponseWriter, r *http.Request) {
			if i == 0 && dead.Load() {
				panic(http.ErrAbortHandler)
			}
			takes := 5 * time.Millisecond
			if random.N(4) == 0 {
				takes = 150 * time.Millisecond
			}
			select {
			case <-time.After(takes):
			case <-r.Context().Done():
			}
		})
		endpoints = append(endpoints, failover.Endpoint{Name: name, URL: "http://" + addr, Priority: i})
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	t.Cleanup(cancel)
	alone, together := new(told), new(told)
	var clusters []*gossip.Cluster
	var seeds []string
	for i := range 6 {
		outcomes, c := alone, failover.Config{Endpoints: endpoints, Retry: retry.Policy{AttemptTimeout: time.Second}}
		if i%2 == 0 {
			cluster, err := gossip.Join(ctx, gossip.Config{Cluster: "small", Bind: "127.0.0.1:0", Seeds: seeds, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cluster.Close() })
			outcomes, c.Cluster = together, cluster
			clusters, seeds = append(clusters, cluster), append(seeds, cluster.Addr())
		}
		g, err := failover.New("svc", c)
		if err != nil {
			t.Fatal(err)
		}
		base := &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return routes[addr].DialContext(ctx, network, addr)
		}}
		t.Cleanup(base.CloseIdleConnections)
		client := &http.Client{Transport: failoverhttp.NewTransport(g, base)}
		running.Go(func() { calls(ctx, client, 10, outcomes) })
	}
	meet(t, clusters)
	awhile(3 * time.Second)
	dead.Store(true)
	awhile(5 * time.Second)
	together5, alone5 := together.since(), alone.since()
	awhile(5 * time.Second)
	with, without := together5(), alone5()
	t.Logf("from 5 s to 10 s after the near server's death %.1f %% of the calls succeed in a cluster, %.1f %% without", 100*with, 100*without)
	if with < without-.1 || without < .5 {
		t.Error("a cluster does harm, or nothing succeeds at all")
	}
}
