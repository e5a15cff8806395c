package recovery

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const watches = 300

// A watchServer holds each long poll until it restarts, and responds to other requests in 20 ms.
type watchServer struct {
	stop, back time.Time
	holding    atomic.Int32
}

func (s *watchServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := testbed.Sleep(r.Context(), sec/50); err != nil {
		return nil, err
	}
	resp := &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{}, Body: http.NoBody, Request: r}
	now := time.Now()
	switch {
	case now.After(s.stop) && now.Before(s.back):
	case r.URL.Path != "/watch":
		resp.StatusCode = http.StatusOK
	case now.After(s.back):
		s.holding.Add(1)
		return nil, testbed.Sleep(r.Context(), time.Hour)
	default:
		return resp, testbed.Sleep(r.Context(), time.Until(s.stop))
	}
	return resp, nil
}

// returnOfWatches restarts a server for 3 s beside five ordinary calls a second. It returns how long the
// watches need to come back. members has a nil for each separate replica.
func returnOfWatches(t testing.TB, service string, members []*gossip.Cluster) time.Duration {
	server := &watchServer{stop: time.Now().Add(onset), back: time.Now().Add(onset + 3*sec)}
	var clients []*http.Client
	for _, member := range members {
		group, err := failover.New(service, failover.Config{Cluster: member, Endpoints: []failover.Endpoint{{URL: "http://a"}}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Error(err)
			return 0
		}
		t.Cleanup(func() { _ = group.Close() })
		clients = append(clients, &http.Client{Transport: failoverhttp.NewTransport(group, server).Only("service")})
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for i := range watches {
		running.Go(func() {
			for testbed.Sleep(ctx, sec+time.Duration(i)*time.Millisecond) == nil {
				_ = testbed.Get(breaker.WithLongPoll(ctx), clients[i%len(clients)], "http://service/watch")
			}
		})
	}
	for i := 0; server.holding.Load() < watches && time.Since(server.back) < time.Minute; i++ {
		running.Go(func() {
			callCtx, cancel := context.WithTimeout(ctx, 20*sec)
			defer cancel()
			if err := testbed.Get(callCtx, clients[i%len(clients)], "http://service/item"); err != nil && ctx.Err() == nil {
				t.Errorf("an ordinary call has failed: %v", err)
			}
		})
		time.Sleep(sec / 5)
	}
	took := time.Since(server.back)
	cancel()
	running.Wait()
	return took
}

func TestWatchesReturnBesideOrdinaryCalls(t *testing.T) {
	calltest.InVirtualTime(t, "one process", func(t *testing.T) {
		if took := returnOfWatches(t, "service", make([]*gossip.Cluster, 1)); took > 5*sec {
			t.Errorf("the watches are back after %v, want at most 5 s", took)
		}
	})
	t.Run("three members", func(t *testing.T) {
		live.InFleet(t, 3, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
			services := []string{"a", "b", "c", "d"} // The timing of gossip varies between runs.
			var mean time.Duration
			for _, service := range services {
				mean += returnOfWatches(t, service, members) / time.Duration(len(services))
			}
			t.Logf("the watches are back after %v on average", mean)
			if mean > 6*sec {
				t.Error("want at most 6 s")
			}
		})
	})
}
