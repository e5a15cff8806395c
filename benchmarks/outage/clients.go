package main

import (
	"context"
	"math"
	"net"
	"net/http"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/retrypolicy"
	"github.com/hashicorp/go-retryablehttp"
	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// A caller makes one call, including its retries. It is safe for concurrent use.
type caller func(context.Context, phase) error

// An opener creates a client of the server, and a function that releases the client's resources.
type opener func(*server) (caller, func(), error)

// A client is a library in one configuration. benchmarks/README.md lists the configurations.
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
	{"**Murmuration, HTTP**", overHTTP, murmuration(0)},
	{"Murmuration, HTTP, `Await: -1`", overHTTP, murmuration(-1)},
	{"grpc-go", overGRPC, openPlain},
	{"grpc-go, wait-for-ready and retries", overGRPC, openGRPCRetries},
	{"**Murmuration, gRPC**", overGRPC, murmuration(0)},
	{"Murmuration, gRPC, `Await: -1`", overGRPC, murmuration(-1)},
}

// maxBackoff caps the other libraries' delays, so that a call does not sleep through the recovery.
const maxBackoff = 2 * time.Second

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

// openClient creates a client with its own connections, whose dials the server counts.
func openClient(s *server, config testbed.ClientConfig) (caller, func(), error) {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.dial(ctx, addr) }
	config.URL, config.GRPC = s.URL(), s.GRPC
	config.Transport = &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 100}
	config.GRPCOptions = append([]grpc.DialOption{grpc.WithContextDialer(s.dial)}, config.GRPCOptions...)
	c, err := testbed.NewClient(config)
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context, p phase) error { return c.Call(ctx, string(p)) }, c.Close, nil
}

func openPlain(s *server) (caller, func(), error) { return openClient(s, testbed.ClientConfig{}) }

func openRetryableHTTP(s *server) (caller, func(), error) {
	return openClient(s, testbed.ClientConfig{Middleware: func(base http.RoundTripper) http.RoundTripper {
		c := retryablehttp.NewClient()
		c.HTTPClient, c.Logger = &http.Client{Transport: base}, nil
		c.RetryMax, c.RetryWaitMax = math.MaxInt, maxBackoff
		return &retryablehttp.RoundTripper{Client: c}
	}})
}

func openFailsafe(s *server) (caller, func(), error) {
	attempt, closeClient, err := openPlain(s)
	policy := retrypolicy.NewBuilder[any]().WithMaxRetries(-1).
		WithBackoff(500*time.Millisecond, maxBackoff).WithJitterFactor(0.25).Build()
	return func(ctx context.Context, p phase) error {
		return failsafe.With(policy).WithContext(ctx).Run(func() error { return attempt(ctx, p) })
	}, closeClient, err
}

func openBackoff(s *server) (caller, func(), error) {
	attempt, closeClient, err := openPlain(s)
	return func(ctx context.Context, p phase) error {
		b := backoff.NewExponentialBackOff()
		b.MaxInterval = maxBackoff
		operation := func() (any, error) { return nil, attempt(ctx, p) }
		_, err := backoff.Retry(ctx, operation, backoff.WithBackOff(b))
		return err
	}, closeClient, err
}

func openGRPCRetries(s *server) (caller, func(), error) {
	return openClient(s, testbed.ClientConfig{GRPCOptions: grpcRetries})
}

// murmuration returns an opener of groups with the configuration of the project's README.
func murmuration(await time.Duration) opener {
	return func(s *server) (caller, func(), error) {
		return openClient(s, testbed.ClientConfig{Service: "payments", Group: &failover.Config{
			Endpoints: []failover.Endpoint{{URL: s.URL()}},
			Retry:     retry.Policy{AttemptTimeout: time.Second},
			Await:     await,
		}})
	}
}
