package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	attemptTimeout = time.Second
	maxAttempts    = 4 // the first attempt and three retries
	baseDelay      = 100 * time.Millisecond
	maxDelay       = 2 * time.Second
	maxIdleConns   = 16
)

// client stands for one process that calls the server with one of the five strategies.
type client interface {
	call(ctx context.Context) error
	admitRatio() float64 // fraction of first attempts that may be sent
	kill()               // simulates a crash: closes the sockets without notifying other members
}

// tally counts what all clients of one run do.
type tally struct {
	throttledRetries atomic.Int64
	refused          atomic.Int64 // calls that failed because a breaker or the cluster refused an attempt
	unexplained      atomic.Int64 // of these, calls whose error lacks the source, the evidence or its age
	spans            reasons.Spans
}

// record counts the outcome of a call.
func (t *tally) record(err error) {
	var open *breaker.OpenError
	switch {
	case errors.As(err, &open):
		t.refused.Add(1)
		if !reasons.Refusal(open) {
			t.unexplained.Add(1)
		}
	case errors.Is(err, retry.ErrRetriesOff):
		t.refused.Add(1)
		t.unexplained.Add(1)
	}
}

// plainClient is a conventional client: it retries with backoff and jitter, and may have a local
// circuit breaker.
type plainClient struct {
	http    *http.Client
	url     string
	policy  retry.Policy
	breaker *gobreaker.CircuitBreaker[struct{}]
}

func newPlainClient(url string, b *gobreaker.Settings) *plainClient {
	c := &plainClient{url: url, policy: retry.Policy{
		MaxAttempts: maxAttempts, BaseDelay: baseDelay, MaxDelay: maxDelay, AttemptTimeout: attemptTimeout,
		Retryable: func(err error) bool {
			return !errors.Is(err, gobreaker.ErrOpenState) && !errors.Is(err, gobreaker.ErrTooManyRequests)
		},
	}}
	c.http = &http.Client{Transport: testbed.NewTransport(maxIdleConns)}
	if b != nil {
		c.breaker = gobreaker.NewCircuitBreaker[struct{}](*b)
	}
	return c
}

func (c *plainClient) call(ctx context.Context) error {
	return retry.Do(ctx, c.policy, func(ctx context.Context) error {
		if c.breaker == nil {
			return testbed.Get(ctx, c.http, c.url)
		}
		_, err := c.breaker.Execute(func() (struct{}, error) {
			return struct{}{}, testbed.Get(ctx, c.http, c.url)
		})
		return err
	})
}

func (c *plainClient) admitRatio() float64 {
	if c.breaker != nil && c.breaker.State() == gobreaker.StateOpen {
		return 0
	}
	return 1
}

func (c *plainClient) kill() { c.http.CloseIdleConnections() }

// shortOutageSettings tunes a gobreaker for short outages, with a rolling window of 10 s and the
// given open period. The comparison then shows the effect of coordination and not that of
// thresholds.
func shortOutageSettings(open time.Duration) *gobreaker.Settings {
	return &gobreaker.Settings{
		Interval: 10 * time.Second, BucketPeriod: time.Second, Timeout: open,
		ReadyToTrip: func(n gobreaker.Counts) bool {
			done := n.TotalSuccesses + n.TotalFailures
			return n.ConsecutiveFailures >= 10 || done >= 20 && 2*n.TotalFailures >= done
		},
	}
}

// groupClient is a client that calls through Murmuration.
type groupClient struct {
	cluster *gossip.Cluster // nil for a standalone client
	group   *failover.Group
	http    *http.Client
	idle    *http.Transport
}

// newStandalone returns a client without a cluster.
func newStandalone(_ context.Context, url string, t *tally) (client, error) {
	return newGroupClient(url, nil, t)
}

// fleet makes clients that are members of one cluster. The first three are the seeds of the others.
type fleet struct{ seeds []string }

func (f *fleet) newMember(ctx context.Context, url string, t *tally) (client, error) {
	cluster, err := gossip.Join(ctx, gossip.Config{
		Cluster: "quickstart", Bind: "127.0.0.1:0", Seeds: f.seeds,
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}
	c, err := newGroupClient(url, cluster, t)
	if err != nil {
		_ = cluster.Close()
		return nil, err
	}
	if len(f.seeds) < 3 {
		f.seeds = append(f.seeds, cluster.Addr())
	}
	return c, nil
}

// newGroupClient shows all that a program has to do to use Murmuration: name the endpoints and wrap
// the HTTP transport. The cluster may be nil. The hooks only collect statistics.
func newGroupClient(url string, cluster *gossip.Cluster, t *tally) (client, error) {
	c := &groupClient{cluster: cluster}
	telemetry, err := t.spans.Telemetry()
	if err != nil {
		return nil, err
	}
	hooks := telemetry.Retry()
	start := hooks.AttemptStart
	hooks.AttemptStart = func(ctx context.Context, a retry.Attempt) context.Context {
		if a.Number > 1 && c.admitRatio() < 1 {
			t.throttledRetries.Add(1)
		}
		return start(ctx, a)
	}
	c.group, err = failover.New("backend", failover.Config{
		Endpoints: []failover.Endpoint{{Name: "primary", URL: url}},
		Cluster:   c.cluster,
		Retry: retry.Policy{
			MaxAttempts: maxAttempts, BaseDelay: baseDelay, MaxDelay: maxDelay, AttemptTimeout: attemptTimeout,
			Hooks: hooks,
		},
		Breaker: breaker.Config{Hooks: telemetry.Breaker()},
		Hooks:   telemetry.Failover(),
	})
	if err != nil {
		return nil, err
	}
	c.idle = testbed.NewTransport(maxIdleConns)
	c.http = &http.Client{Transport: failoverhttp.NewTransport(c.group, c.idle)}
	return c, nil
}

func (c *groupClient) call(ctx context.Context) error {
	return testbed.Get(ctx, c.http, "http://backend/")
}

func (c *groupClient) state() breaker.Status { return c.group.Explain().Endpoints[0].Status }

func (c *groupClient) admitRatio() float64 { return c.state().Phi }

func (c *groupClient) self() string {
	for _, m := range c.cluster.Members() {
		if m.Self {
			return m.Name
		}
	}
	return ""
}

func (c *groupClient) kill() {
	if c.cluster != nil {
		_ = c.cluster.Close()
	}
	_ = c.group.Close()
	c.idle.CloseIdleConnections()
}
