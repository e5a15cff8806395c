package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	attemptTimeout = time.Second
	maxAttempts    = 4 // the first attempt and three retries
	baseDelay      = 100 * time.Millisecond
	maxDelay       = 2 * time.Second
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
	*testbed.Client
	policy  retry.Policy
	breaker *gobreaker.CircuitBreaker[struct{}]
}

func newPlainClient(url string, b *gobreaker.Settings) (client, error) {
	single, err := testbed.NewClient(testbed.ClientConfig{URL: url})
	if err != nil {
		return nil, err
	}
	c := &plainClient{Client: single, policy: retry.Policy{
		MaxAttempts: maxAttempts, BaseDelay: baseDelay, MaxDelay: maxDelay, AttemptTimeout: attemptTimeout,
		Retryable: func(err error) bool {
			return !errors.Is(err, gobreaker.ErrOpenState) && !errors.Is(err, gobreaker.ErrTooManyRequests)
		},
	}}
	if b != nil {
		c.breaker = gobreaker.NewCircuitBreaker[struct{}](*b)
	}
	return c, nil
}

func (c *plainClient) call(ctx context.Context) error {
	return retry.Do(ctx, c.policy, func(ctx context.Context) error {
		if c.breaker == nil {
			return c.Call(ctx, "")
		}
		_, err := c.breaker.Execute(func() (struct{}, error) {
			return struct{}{}, c.Call(ctx, "")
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

func (c *plainClient) kill() { c.Close() }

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
	*testbed.Client
}

// newStandalone returns a client without a cluster.
func newStandalone(_ context.Context, r *run) (client, error) {
	return newGroupClient(r.server.URL(), nil, &r.tally)
}

// newMember returns a client that is a member of the run's cluster.
func newMember(ctx context.Context, r *run) (client, error) {
	cluster, err := r.fleet.Join(ctx, gossip.Config{Cluster: "quickstart"})
	if err != nil {
		return nil, err
	}
	return newGroupClient(r.server.URL(), cluster, &r.tally)
}

// newGroupClient returns a client whose hooks collect statistics in t. The cluster may be nil.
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
	c.Client, err = testbed.NewClient(testbed.ClientConfig{Service: "backend", Group: &failover.Config{
		Endpoints: []failover.Endpoint{{Name: "primary", URL: url}},
		Cluster:   c.cluster,
		Retry: retry.Policy{
			MaxAttempts: maxAttempts, BaseDelay: baseDelay, MaxDelay: maxDelay, AttemptTimeout: attemptTimeout,
			Hooks: hooks,
		},
		Breaker: breaker.Config{Hooks: telemetry.Breaker()},
		Hooks:   telemetry.Failover(),
	}})
	return c, err
}

func (c *groupClient) call(ctx context.Context) error { return c.Call(ctx, "") }

func (c *groupClient) state() breaker.Status { return c.Group.Explain().Endpoints[0].Status }

func (c *groupClient) admitRatio() float64 { return c.state().Phi }

func (c *groupClient) self() string { return c.cluster.Health().Name }

func (c *groupClient) kill() {
	_ = c.cluster.Close()
	c.Close()
}
