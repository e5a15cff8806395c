package testbed

import (
	"context"
	"io"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

// NewTransport returns a transport with its own connection pool, which keeps up to maxIdle idle
// connections per host and uses no proxy.
func NewTransport(maxIdle int) *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.Proxy = nil
	t.MaxIdleConnsPerHost = maxIdle
	return t
}

// Get sends a GET request and discards the response body. It returns a StatusError for any status
// other than 200.
func Get(ctx context.Context, c *http.Client, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return StatusError{Code: resp.StatusCode}
	}
	return nil
}

// Check is the gRPC counterpart of Get. The server's Handler receives path.
func Check(ctx context.Context, conn grpc.ClientConnInterface, path string) error {
	_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{Service: path})
	return err
}

// Plaintext returns the dial option that disables TLS.
func Plaintext() grpc.DialOption { return grpc.WithTransportCredentials(insecure.NewCredentials()) }

// Dial returns a plaintext gRPC connection that calls through g. It treats every call as
// idempotent, like a GET request.
func Dial(g *failover.Group, options ...grpc.DialOption) (*failovergrpc.Conn, error) {
	conn, err := failovergrpc.NewClient(g, append(options, Plaintext())...)
	if err != nil {
		return nil, err
	}
	conn.Resend = func(string) bool { return true }
	return conn, nil
}
