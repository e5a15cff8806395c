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
)

// client is a process that calls the server in one of the five ways.
type client interface {
	call(ctx context.Context) error
	dimmer() float64 // fraction of first attempts that may be sent
	kill()           // ends the client as a crash would: sockets are closed, and no other member is told
}

// tally counts what all clients of one run do.
type tally struct {
	attempts      atomic.Int64
	retriesDimmed atomic.Int64
	refused       atomic.Int64 // calls that failed because a breaker or the cluster refused an attempt
	unexplained   atomic.Int64 // of these, calls whose error does not say who decided, on what evidence, and how old that was
	spans         reasons.Spans
}

// ended counts a call by its error.
func (t *tally) ended(err error) {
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

// counting is a RoundTripper that counts the requests that are really sent.
type counting struct {
	base  http.RoundTripper
	tally *tally
}

func (c counting) RoundTrip(r *http.Request) (*http.Response, error) {
	c.tally.attempts.Add(1)
	return c.base.RoundTrip(r)
}

func newHTTP(t *tally) (*http.Client, *http.Transport) {
	tr := testbed.NewTransport(16)
	return &http.Client{Transport: counting{tr, t}}, tr
}

// usual is a client as people usually write it: it retries with backoff and
// jitter, and may have a breaker of its own.
type usual struct {
	http    *http.Client
	idle    *http.Transport
	url     string
	policy  retry.Policy
	breaker *gobreaker.CircuitBreaker[struct{}]
}

func newUsual(url string, t *tally, b *gobreaker.Settings) *usual {
	c := &usual{url: url, policy: retry.Policy{
		MaxAttempts: maxAttempts, BaseDelay: baseDelay, MaxDelay: maxDelay, AttemptTimeout: attemptTimeout,
		Retryable: func(err error) bool {
			return !errors.Is(err, gobreaker.ErrOpenState) && !errors.Is(err, gobreaker.ErrTooManyRequests)
		},
	}}
	c.http, c.idle = newHTTP(t)
	if b != nil {
		c.breaker = gobreaker.NewCircuitBreaker[struct{}](*b)
	}
	return c
}

func (c *usual) call(ctx context.Context) error {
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

func (c *usual) dimmer() float64 {
	if c.breaker != nil && c.breaker.State() == gobreaker.StateOpen {
		return 0
	}
	return 1
}

func (c *usual) kill() { c.idle.CloseIdleConnections() }

// short configures a gobreaker for short outages: it looks back 10 s, and opens for no longer than
// it is told. So the comparison shows the effect of coordination and not that of thresholds.
func short(open time.Duration) *gobreaker.Settings {
	return &gobreaker.Settings{
		Interval: 10 * time.Second, BucketPeriod: time.Second, Timeout: open,
		ReadyToTrip: func(n gobreaker.Counts) bool {
			done := n.TotalSuccesses + n.TotalFailures
			return n.ConsecutiveFailures >= 10 || done >= 20 && 2*n.TotalFailures >= done
		},
	}
}

// guarded is a client that calls through Murmuration.
type guarded struct {
	cluster *gossip.Cluster // nil for a client that decides by itself
	group   *failover.Group
	http    *http.Client
	idle    *http.Transport
}

// newLone makes a client without a cluster.
func newLone(_ context.Context, url string, t *tally) (client, error) {
	return newGuarded(url, nil, t)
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
	c, err := newGuarded(url, cluster, t)
	if err != nil {
		_ = cluster.Close()
		return nil, err
	}
	if len(f.seeds) < 3 {
		f.seeds = append(f.seeds, cluster.Addr())
	}
	return c, nil
}

// newGuarded shows all that a program has to do to use Murmuration: name the endpoints and
// wrap the HTTP transport. The cluster may be nil, and the hooks are only there to count.
func newGuarded(url string, cluster *gossip.Cluster, t *tally) (client, error) {
	c := &guarded{cluster: cluster}
	telemetry, err := t.spans.Telemetry()
	if err != nil {
		return nil, err
	}
	hooks := telemetry.Retry()
	start := hooks.AttemptStart
	hooks.AttemptStart = func(ctx context.Context, a retry.Attempt) context.Context {
		if a.Number > 1 && c.dimmer() < 1 {
			t.retriesDimmed.Add(1)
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
	var base *http.Client
	base, c.idle = newHTTP(t)
	c.http = &http.Client{Transport: failoverhttp.NewTransport(c.group, base.Transport)}
	return c, nil
}

func (c *guarded) call(ctx context.Context) error { return testbed.Get(ctx, c.http, "http://backend/") }

func (c *guarded) state() breaker.Status { return c.group.Explain().Endpoints[0].Status }

func (c *guarded) dimmer() float64 { return c.state().Phi }

func (c *guarded) self() string {
	for _, m := range c.cluster.Members() {
		if m.Self {
			return m.Name
		}
	}
	return ""
}

func (c *guarded) kill() {
	if c.cluster != nil {
		_ = c.cluster.Close()
	}
	_ = c.group.Close()
	c.idle.CloseIdleConnections()
}
