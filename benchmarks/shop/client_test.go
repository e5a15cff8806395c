package shop

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/hashicorp/go-retryablehttp"
	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

// client names a client strategy.
type client string

const (
	plain   client = "plain"
	pair    client = "pair"
	alone   client = "alone"
	handler client = "handler"
	cluster client = "cluster"
)

var quiet = slog.New(slog.DiscardHandler)

// joining returns a function that adds a member to a cluster.
func joining(t *testing.T, seed uint64) func() *gossip.Cluster {
	ctx, n := network.With(t.Context(), nettest.NewVirtual(seed).Open), 0
	t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's goroutines exit after their timeouts.
	return func() *gossip.Cluster {
		n++
		m, err := gossip.Join(ctx, gossip.Config{
			Cluster: "shop", Bind: fmt.Sprintf("10.0.0.%d:7960", n), Seeds: []string{"10.0.0.1:7960"}, AllowPlaintext: true, JoinTimeout: -1, Logger: quiet,
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = m.Close() })
		return m
	}
}

// clientOf returns the client of a pod for a service. member may be nil.
func (s *shop) clientOf(t *testing.T, service string, timeout time.Duration, member *gossip.Cluster) *http.Client {
	switch s.client {
	case plain:
		return &http.Client{Transport: s, Timeout: timeout}
	case pair:
		schedule := peerclient.Retries{Attempts: 3, BaseDelay: 50 * time.Millisecond, MaxDelay: time.Second}
		retries := peerclient.RetryableHTTP(&http.Client{Transport: s, Timeout: timeout}, schedule)
		retries.ErrorHandler = retryablehttp.PassthroughErrorHandler
		return &http.Client{Transport: guarded{&retryablehttp.RoundTripper{Client: retries}, gobreaker.NewCircuitBreaker[*http.Response](gobreaker.Settings{
			Interval: 10 * time.Second, Timeout: 10 * time.Second,
			ReadyToTrip: func(c gobreaker.Counts) bool { return c.Requests >= 20 && c.TotalFailures*2 >= c.Requests },
		})}}
	case alone, handler, cluster:
	}
	config := failover.Config{Cluster: member, Retry: retry.Policy{AttemptTimeout: timeout}, Logger: quiet}
	for i := range s.size[service] {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{URL: fmt.Sprint("http://", service, i), Internal: true})
	}
	g, err := failover.New(service, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return &http.Client{Transport: failoverhttp.NewTransport(g, s)}
}

// guarded is a transport whose gobreaker counts statuses of 500 or more as failures, but still
// returns the responses.
type guarded struct {
	next    http.RoundTripper
	breaker *gobreaker.CircuitBreaker[*http.Response]
}

var errStatus = errors.New("the answer says that the server has failed")

func (g guarded) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := g.breaker.Execute(func() (*http.Response, error) {
		resp, err := g.next.RoundTrip(req)
		if err == nil && resp.StatusCode >= http.StatusInternalServerError {
			err = errStatus
		}
		return resp, err
	})
	if errors.Is(err, errStatus) {
		err = nil
	}
	return resp, err
}
