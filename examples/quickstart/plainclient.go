package main

import (
	"context"
	"net/http"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// usualDelays are the longest delays before each retry. With full jitter they average 1, 2 and 4 s,
// which is long enough to outlast the default faults.
var usualDelays = []time.Duration{2 * time.Second, 4 * time.Second, 8 * time.Second}

// The tuned client lost the fewest calls in all with seeds 1 and 2, among 48 combinations of
// attempts, delays, thresholds and open periods. With more retries it can lose none in the outage,
// but overloads the server after the stall.
var (
	tunedDelays   = []time.Duration{8 * time.Second}
	tunedSettings = gobreaker.Settings{
		Timeout:     time.Second,
		ReadyToTrip: func(n gobreaker.Counts) bool { return n.ConsecutiveFailures >= 3 },
	}
)

// plainClient is a conventional client, which may have a circuit breaker for each server.
type plainClient struct {
	http     *http.Client
	delays   []time.Duration
	urls     []string
	breakers map[string]*gobreaker.CircuitBreaker[struct{}] // by URL
}

// plainClients returns a constructor of clients, which have no breakers if b is nil.
func plainClients(delays []time.Duration, b *gobreaker.Settings) func(*service, *gossip.Cluster) (client, error) {
	return func(s *service, _ *gossip.Cluster) (client, error) {
		c := &plainClient{
			delays:   delays,
			http:     &http.Client{Transport: s.network.transport(), Timeout: attemptTimeout},
			breakers: map[string]*gobreaker.CircuitBreaker[struct{}]{},
		}
		for _, e := range s.endpoints {
			c.urls = append(c.urls, e.URL)
			if b != nil {
				c.breakers[e.URL] = gobreaker.NewCircuitBreaker[struct{}](*b)
			}
		}
		return c, nil
	}
}

// Call tries the servers in order, and repeats that after each delay. A rejection by a breaker is
// retried too, so a call can wait out an outage as it does with Murmuration.
func (c *plainClient) Call(ctx context.Context, path string) (err error) {
	for round := 0; ; round++ {
		for _, url := range c.urls {
			if err = c.attempt(ctx, url, path); err == nil {
				return nil
			}
		}
		if round == len(c.delays) || testbed.Sleep(ctx, time.Duration(random.Float64()*float64(c.delays[round]))) != nil {
			return err
		}
	}
}

func (c *plainClient) attempt(ctx context.Context, url, path string) error {
	send := func() error { return testbed.Get(ctx, c.http, url+"/"+path) }
	b := c.breakers[url]
	if b == nil {
		return send()
	}
	_, err := b.Execute(func() (struct{}, error) { return struct{}{}, send() })
	return err
}

func (c *plainClient) Close() { c.http.CloseIdleConnections() }

// shortOutageSettings gives a gobreaker a rolling window of 10 s and the given open period.
func shortOutageSettings(open time.Duration) *gobreaker.Settings {
	return &gobreaker.Settings{
		Interval: 10 * time.Second, BucketPeriod: time.Second, Timeout: open,
		ReadyToTrip: func(n gobreaker.Counts) bool {
			done := n.TotalSuccesses + n.TotalFailures
			return n.ConsecutiveFailures >= 10 || done >= 20 && 2*n.TotalFailures >= done
		},
	}
}
