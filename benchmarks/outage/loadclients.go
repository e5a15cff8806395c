package main

import (
	"context"
	"net/http"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/bulkhead"
	"github.com/hashicorp/go-retryablehttp"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// The other libraries' backoff under load.
const (
	minBackoff = 500 * time.Millisecond
	jitter     = 0.25
)

// A getter makes one GET call, including its retries. It lasts as long as its process.
type getter func(context.Context) error

// A target is what a client under load is told about the server.
type target struct {
	url   string
	base  *http.Transport
	limit int // of concurrent requests; 0 for none
}

func (t target) via(transport http.RoundTripper) getter {
	c := &http.Client{Transport: transport}
	return func(ctx context.Context) error { return testbed.Get(ctx, c, t.url) }
}

// loadClients are the rows of the table under load. Each of the other libraries also runs with a
// concurrency limit of exactly the server's workers, which is the best that tuning can achieve.
var loadClients = []struct {
	name  string
	tuned bool
	open  func(target) (getter, error)
}{
	{"net/http", false, func(t target) (getter, error) { return t.via(t.base), nil }},
	{"go-retryablehttp", false, retryableGetter},
	{"failsafe-go", false, failsafeGetter},
	{"**Murmuration**", false, murmurationGetter(retry.Policy{})},
	{"Murmuration, `AttemptTimeout` of 1 s", false, murmurationGetter(withTimeout)},
	{"go-retryablehttp, tuned limit", true, retryableGetter},
	{"failsafe-go, tuned limit", true, failsafeGetter},
}

func retryableGetter(t target) (getter, error) {
	t.base.MaxConnsPerHost = t.limit
	c := peerclient.RetryableHTTP(&http.Client{Transport: t.base}, untilDeadline(minBackoff, jitter))
	return t.via(&retryablehttp.RoundTripper{Client: c}), nil
}

func failsafeGetter(t target) (getter, error) {
	policies := []failsafe.Policy[any]{
		peerclient.Failsafe(untilDeadline(minBackoff, jitter)).Build(),
	}
	if t.limit > 0 {
		policies = append(policies, bulkhead.NewBuilder[any](uint(t.limit)).WithMaxWaitTime(trial.Deadline).Build())
	}
	attempt := t.via(t.base)
	return func(ctx context.Context) error {
		return failsafe.With(policies...).WithContext(ctx).Run(func() error { return attempt(ctx) })
	}, nil
}

// murmurationGetter opens groups that have the defaults, apart from the retry policy.
func murmurationGetter(policy retry.Policy) func(target) (getter, error) {
	return func(t target) (getter, error) {
		g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{URL: t.url}}, Retry: policy})
		if err != nil {
			return nil, err
		}
		return t.via(failoverhttp.NewTransport(g, t.base)), nil
	}
}
