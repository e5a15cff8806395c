package main

import (
	"context"
	"errors"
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
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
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
	{"net/http", overHTTP, openPlainHTTP},
	{"go-retryablehttp", overHTTP, openRetryableHTTP},
	{"failsafe-go", overHTTP, openFailsafe},
	{"cenkalti/backoff", overHTTP, openBackoff},
	{"**Murmuration, HTTP**", overHTTP, murmurationHTTP(0)},
	{"Murmuration, HTTP, `Await: -1`", overHTTP, murmurationHTTP(-1)},
	{"grpc-go", overGRPC, grpcGo()},
	{"grpc-go, wait-for-ready and retries", overGRPC, grpcGo(grpcRetries...)},
	{"**Murmuration, gRPC**", overGRPC, murmurationGRPC(0)},
	{"Murmuration, gRPC, `Await: -1`", overGRPC, murmurationGRPC(-1)},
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

func newTransport(s *server) *http.Transport {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.dial(ctx, addr) }
	return &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 100}
}

// httpCaller sends GET requests through rt. Any status but 200 is an error.
func httpCaller(s *server, rt http.RoundTripper) caller {
	c := &http.Client{Transport: rt}
	return func(ctx context.Context, p phase) error { return testbed.Get(ctx, c, s.URL()+"/"+string(p)) }
}

func openPlainHTTP(s *server) (caller, func(), error) {
	t := newTransport(s)
	return httpCaller(s, t), t.CloseIdleConnections, nil
}

func openRetryableHTTP(s *server) (caller, func(), error) {
	t, c := newTransport(s), retryablehttp.NewClient()
	c.HTTPClient, c.Logger = &http.Client{Transport: t}, nil
	c.RetryMax, c.RetryWaitMax = math.MaxInt, maxBackoff
	return httpCaller(s, &retryablehttp.RoundTripper{Client: c}), t.CloseIdleConnections, nil
}

func openFailsafe(s *server) (caller, func(), error) {
	attempt, closeClient, err := openPlainHTTP(s)
	policy := retrypolicy.NewBuilder[any]().WithMaxRetries(-1).
		WithBackoff(500*time.Millisecond, maxBackoff).WithJitterFactor(0.25).Build()
	return func(ctx context.Context, p phase) error {
		return failsafe.With(policy).WithContext(ctx).Run(func() error { return attempt(ctx, p) })
	}, closeClient, err
}

func openBackoff(s *server) (caller, func(), error) {
	attempt, closeClient, err := openPlainHTTP(s)
	return func(ctx context.Context, p phase) error {
		b := backoff.NewExponentialBackOff()
		b.MaxInterval = maxBackoff
		operation := func() (any, error) { return nil, attempt(ctx, p) }
		_, err := backoff.Retry(ctx, operation, backoff.WithBackOff(b))
		return err
	}, closeClient, err
}

// newGroup returns a group with the configuration of the project's README.
func newGroup(url string, await time.Duration) (*failover.Group, error) {
	return failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{URL: url}},
		Retry:     retry.Policy{AttemptTimeout: time.Second},
		Await:     await,
	})
}

func murmurationHTTP(await time.Duration) opener {
	return func(s *server) (caller, func(), error) {
		g, err := newGroup(s.URL(), await)
		if err != nil {
			return nil, nil, err
		}
		t := newTransport(s)
		closeClient := func() { _ = g.Close(); t.CloseIdleConnections() }
		return httpCaller(s, failoverhttp.NewTransport(g, t)), closeClient, nil
	}
}

func grpcCaller(conn grpc.ClientConnInterface) caller {
	return func(ctx context.Context, p phase) error { return testbed.Check(ctx, conn, string(p)) }
}

func grpcGo(options ...grpc.DialOption) opener {
	return func(s *server) (caller, func(), error) {
		base := []grpc.DialOption{testbed.Plaintext(), grpc.WithContextDialer(s.dial)}
		conn, err := grpc.NewClient(s.Addr, append(base, options...)...)
		if err != nil {
			return nil, nil, err
		}
		return grpcCaller(conn), func() { _ = conn.Close() }, nil
	}
}

func murmurationGRPC(await time.Duration) opener {
	return func(s *server) (caller, func(), error) {
		g, err := newGroup(s.URL(), await)
		if err != nil {
			return nil, nil, err
		}
		conn, err := testbed.Dial(g, grpc.WithContextDialer(s.dial))
		if err != nil {
			return nil, nil, errors.Join(err, g.Close())
		}
		return grpcCaller(conn), func() { _, _ = conn.Close(), g.Close() }, nil
	}
}
