package main

import (
	"context"
	"errors"
	"fmt"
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
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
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
	{"net/http", serveHTTP, openPlainHTTP},
	{"go-retryablehttp", serveHTTP, openRetryableHTTP},
	{"failsafe-go", serveHTTP, openFailsafe},
	{"cenkalti/backoff", serveHTTP, openBackoff},
	{"**Murmuration, HTTP**", serveHTTP, murmurationHTTP(0)},
	{"Murmuration, HTTP, `Await: -1`", serveHTTP, murmurationHTTP(-1)},
	{"grpc-go", serveGRPC, grpcGo()},
	{"grpc-go, wait-for-ready and retries", serveGRPC, grpcGo(grpcRetries...)},
	{"**Murmuration, gRPC**", serveGRPC, murmurationGRPC(0)},
	{"Murmuration, gRPC, `Await: -1`", serveGRPC, murmurationGRPC(-1)},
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
	return func(ctx context.Context, p phase) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.addr+"/?"+string(p), nil)
		if err != nil {
			return err
		}
		resp, err := c.Do(req)
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %s", resp.Status)
		}
		return errors.Join(err, resp.Body.Close())
	}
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
		g, err := newGroup("http://"+s.addr, await)
		if err != nil {
			return nil, nil, err
		}
		t := newTransport(s)
		closeClient := func() { _ = g.Close(); t.CloseIdleConnections() }
		return httpCaller(s, failoverhttp.NewTransport(g, t)), closeClient, nil
	}
}

func dialOptions(s *server) []grpc.DialOption {
	plaintext := grpc.WithTransportCredentials(insecure.NewCredentials())
	return []grpc.DialOption{plaintext, grpc.WithContextDialer(s.dial)}
}

func grpcCaller(conn grpc.ClientConnInterface) caller {
	c := healthpb.NewHealthClient(conn)
	return func(ctx context.Context, p phase) error {
		_, err := c.Check(ctx, &healthpb.HealthCheckRequest{Service: string(p)})
		return err
	}
}

func grpcGo(options ...grpc.DialOption) opener {
	return func(s *server) (caller, func(), error) {
		conn, err := grpc.NewClient(s.addr, append(dialOptions(s), options...)...)
		if err != nil {
			return nil, nil, err
		}
		return grpcCaller(conn), func() { _ = conn.Close() }, nil
	}
}

func murmurationGRPC(await time.Duration) opener {
	return func(s *server) (caller, func(), error) {
		g, err := newGroup(s.addr, await)
		if err != nil {
			return nil, nil, err
		}
		conn, err := failovergrpc.NewClient(g, dialOptions(s)...)
		if err != nil {
			return nil, nil, errors.Join(err, g.Close())
		}
		conn.Resend = func(string) bool { return true } // The call is idempotent, like a GET.
		return grpcCaller(conn), func() { _, _ = conn.Close(), g.Close() }, nil
	}
}
