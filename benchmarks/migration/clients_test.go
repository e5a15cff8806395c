package migration

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/failsafe-go/failsafe-go/failsafehttp"
	"github.com/hashicorp/go-retryablehttp"
	"github.com/sony/gobreaker/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// A read makes one call, with whatever retries its client has.
type read func(context.Context) error

// A newClient creates a client of the server.
type newClient func(*testing.T, *server) read

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// get reads with the given transport. Any status but 200 is a testbed.StatusError.
func get(transport http.RoundTripper) read {
	return func(ctx context.Context) error {
		return send(transport, must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)))
	}
}

func send(transport http.RoundTripper, req *http.Request) error {
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return testbed.StatusError{Code: resp.StatusCode}
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

func isThrottled(err error) bool {
	return errors.Is(err, testbed.StatusError{Code: http.StatusTooManyRequests})
}

func oldRetryableHTTP(_ *testing.T, s *server) read {
	c := retryablehttp.NewClient()
	c.HTTPClient.Transport = s.transport()
	c.Logger = nil
	return get(c.StandardClient().Transport)
}

func ourRetryableHTTP(_ *testing.T, s *server) read {
	defaults := retryablehttp.NewClient()
	return get(must(newTransport(s.transport(), defaults.RetryMax, defaults.RetryWaitMin, defaults.RetryWaitMax)))
}

func oldBackoff(_ *testing.T, s *server) read {
	once := get(s.transport())
	return func(ctx context.Context) error {
		_, err := backoff.Retry(ctx, func() (any, error) {
			err := once(ctx)
			if isThrottled(err) {
				err = backoff.RetryAfter(retryAfter, err)
			}
			return nil, err
		})
		return err
	}
}

func ourBackoff(_ *testing.T, s *server) read {
	once := get(s.transport())
	return func(ctx context.Context) error {
		_, err := withBackoff(ctx, func(ctx context.Context) (any, error) {
			err := once(ctx)
			if isThrottled(err) {
				err = retry.After(err, retryAfter)
			}
			return nil, err
		})
		return err
	}
}

func oldGobreaker(_ *testing.T, s *server) read {
	once := get(s.transport())
	b := gobreaker.NewCircuitBreaker[any](gobreaker.Settings{})
	return func(ctx context.Context) error {
		_, err := b.Execute(func() (any, error) { return nil, once(ctx) })
		return err
	}
}

func ourGobreaker(t *testing.T, s *server) read {
	once := get(s.transport())
	b := newBreaker("payments")
	t.Cleanup(b.Close)
	return func(ctx context.Context) error { return b.Do(ctx, once) }
}

func oldFailsafe(_ *testing.T, s *server) read {
	return get(failsafehttp.NewRoundTripper(s.transport(), failsafehttp.NewRetryPolicyBuilder().Build()))
}

func ourFailsafe(_ *testing.T, s *server) read {
	return get(must(newFailsafeTransport(s.transport())))
}

// grpc-go has no default policy. This one has the most attempts that it allows by default, the
// delays of go-retryablehttp, and the code of each fault.
const (
	maxAttempts    = 5
	initialBackoff = time.Second
	maxBackoff     = 30 * time.Second
	serviceConfig  = `{"methodConfig": [{"name": [{}], "retryPolicy": {
		"maxAttempts": 5, "initialBackoff": "1s", "maxBackoff": "30s", "backoffMultiplier": 2,
		"retryableStatusCodes": ["UNAVAILABLE", "INTERNAL", "RESOURCE_EXHAUSTED"]}}]}`
)

func dialOptions(s *server) []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(s.dial), grpc.WithDefaultServiceConfig(serviceConfig),
	}
}

func check(t *testing.T, conn *grpc.ClientConn) read {
	t.Cleanup(func() { conn.Close() })
	return func(ctx context.Context) error {
		_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
		return err
	}
}

func oldGRPC(t *testing.T, s *server) read {
	return check(t, must(grpc.NewClient("passthrough:///"+address, dialOptions(s)...)))
}

func ourGRPC(t *testing.T, s *server) read {
	return check(t, must(dial("passthrough:///"+address, maxAttempts, initialBackoff, maxBackoff, dialOptions(s)...)))
}
