package main

import (
	"context"
	"net/http"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/failsafe-go/failsafe-go"
	"github.com/hashicorp/go-retryablehttp"
	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// A protocol selects HTTP or gRPC.
type protocol int

const (
	overHTTP protocol = iota
	overGRPC
)

// An opener creates a client of the server, and a function that releases the client's resources.
type opener func(*trial.Server) (trial.Caller, func(), error)

// A client is a library in one configuration.
type client struct {
	name     string
	protocol protocol
	open     opener
}

// clients are the rows of the tables. The other libraries that retry do so until the deadline. They
// have no breaker, retry budget or attempt timeout, because those give up on calls or attempts that
// a server with unlimited capacity would still complete.
var clients = []client{
	{"net/http", overHTTP, openPlain},
	{"go-retryablehttp", overHTTP, openRetryableHTTP},
	{"failsafe-go", overHTTP, openFailsafe},
	{"cenkalti/backoff", overHTTP, openBackoff},
	{"**Murmuration, HTTP**", overHTTP, murmuration(failover.Config{})},
	{"Murmuration, HTTP, `AttemptTimeout` of 1 s", overHTTP, murmuration(failover.Config{Retry: withTimeout})},
	{"Murmuration, HTTP, `Await: -1`", overHTTP, murmuration(failover.Config{Await: -1})},
	{"Murmuration, HTTP, `MaxWait` of 1 min", overHTTP, murmuration(failover.Config{Queue: failover.QueueConfig{MaxWait: time.Minute}})},
	{"grpc-go", overGRPC, openPlain},
	{"grpc-go, wait-for-ready and retries", overGRPC, openGRPCRetries},
	{"**Murmuration, gRPC**", overGRPC, murmuration(failover.Config{})},
	{"Murmuration, gRPC, `AttemptTimeout` of 1 s", overGRPC, murmuration(failover.Config{Retry: withTimeout})},
	{"Murmuration, gRPC, `Await: -1`", overGRPC, murmuration(failover.Config{Await: -1})},
}

// withTimeout is the policy of the rows that name an AttemptTimeout. The other rows have none.
var withTimeout = retry.Policy{AttemptTimeout: time.Second}

// maxBackoff caps the other libraries' delays, so that a call does not sleep through the recovery.
const maxBackoff = 2 * time.Second

// untilDeadline returns a schedule of retries that only the deadline ends.
func untilDeadline(baseDelay time.Duration, jitter float64) peerclient.Retries {
	return peerclient.Retries{Attempts: peerclient.Unlimited, BaseDelay: baseDelay, MaxDelay: maxBackoff, Jitter: jitter}
}

var grpcRetries = []grpc.DialOption{
	grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "waitForReady": true,
		"retryPolicy": {"maxAttempts": 100, "initialBackoff": "0.5s", "maxBackoff": "2s",
			"backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]}}]}`),
	grpc.WithMaxCallAttempts(100), // Without this option, grpc-go caps maxAttempts at 5.
	grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: grpcbackoff.Config{
			BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second,
		},
		MinConnectTimeout: 20 * time.Second, // This is the default, which the option would reset.
	}),
}

func openPlain(s *trial.Server) (trial.Caller, func(), error) {
	return s.Connect(testbed.ClientConfig{})
}

func openRetryableHTTP(s *trial.Server) (trial.Caller, func(), error) {
	return s.Connect(testbed.ClientConfig{Middleware: func(base http.RoundTripper) http.RoundTripper {
		const baseDelay = time.Second // the library's default
		c := peerclient.RetryableHTTP(&http.Client{Transport: base}, untilDeadline(baseDelay, 0))
		return &retryablehttp.RoundTripper{Client: c}
	}})
}

func openFailsafe(s *trial.Server) (trial.Caller, func(), error) {
	attempt, closeClient, err := openPlain(s)
	policy := peerclient.Failsafe(untilDeadline(500*time.Millisecond, 0.25)).Build()
	return func(ctx context.Context) error {
		return failsafe.With(policy).WithContext(ctx).Run(func() error { return attempt(ctx) })
	}, closeClient, err
}

func openBackoff(s *trial.Server) (trial.Caller, func(), error) {
	attempt, closeClient, err := openPlain(s)
	schedule := untilDeadline(backoff.DefaultInitialInterval, backoff.DefaultRandomizationFactor)
	return func(ctx context.Context) error {
		return peerclient.Backoff(ctx, schedule, backoff.DefaultMultiplier, func() error { return attempt(ctx) })
	}, closeClient, err
}

func openGRPCRetries(s *trial.Server) (trial.Caller, func(), error) {
	return s.Connect(testbed.ClientConfig{GRPCOptions: grpcRetries})
}

// murmuration returns an opener of groups that add an endpoint to base.
func murmuration(base failover.Config) opener {
	return func(s *trial.Server) (trial.Caller, func(), error) {
		config := base
		config.Endpoints = []failover.Endpoint{{URL: s.URL()}}
		return s.Connect(testbed.ClientConfig{Service: "payments", Group: &config})
	}
}
