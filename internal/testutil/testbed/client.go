package testbed

import (
	"cmp"
	"context"
	"io"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// ClientConfig configures a Client.
type ClientConfig struct {
	// If Group is not nil, calls go through a new failover.Group for Service. Otherwise each call
	// is a single request to URL, which has the form that Server.URL returns.
	Group   *failover.Config
	Service string
	URL     string
	GRPC    bool

	Transport   *http.Transport                           // nil for NewTransport(16)
	Middleware  func(http.RoundTripper) http.RoundTripper // wraps Transport, below the group; may be nil
	RetryStatus func(code int) bool                       // see failoverhttp.Transport; may be nil
	GRPCOptions []grpc.DialOption
}

// A Client calls a Server over connections of its own, like one replica of a calling service. Its
// methods are safe for concurrent use.
type Client struct {
	Group *failover.Group // nil without ClientConfig.Group

	url       string
	http      *http.Client
	transport *http.Transport // nil for gRPC
	conn      grpcConn        // nil for HTTP
}

type grpcConn interface {
	grpc.ClientConnInterface
	io.Closer
}

// NewClient returns a client, which the caller must close.
func NewClient(config ClientConfig) (_ *Client, err error) {
	c := &Client{url: cmp.Or(config.URL, "http://"+config.Service)}
	if config.Group != nil {
		if c.Group, err = failover.New(config.Service, *config.Group); err != nil {
			return nil, err
		}
	}
	switch {
	case !config.GRPC:
		c.useHTTP(config)
	case c.Group == nil:
		c.conn, err = grpc.NewClient(config.URL, append(config.GRPCOptions, Plaintext())...)
	default:
		if c.conn, err = Dial(c.Group, config.GRPCOptions...); err != nil {
			_ = c.Group.Close()
		}
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (c *Client) useHTTP(config ClientConfig) {
	c.transport = cmp.Or(config.Transport, NewTransport(16))
	c.http = &http.Client{Transport: c.transport}
	if config.Middleware != nil {
		c.http.Transport = config.Middleware(c.transport)
	}
	if c.Group != nil {
		t := failoverhttp.NewTransport(c.Group, c.http.Transport)
		t.RetryStatus = config.RetryStatus
		c.http.Transport = t
	}
}

// Call makes one call, as Get or Check does. The server's Handler receives path.
func (c *Client) Call(ctx context.Context, path string) error {
	if c.conn != nil {
		return Check(ctx, c.conn, path)
	}
	return Get(ctx, c.http, c.url+"/"+path)
}

// CloseIdleConnections closes the idle connections of an HTTP client.
func (c *Client) CloseIdleConnections() {
	if c.transport != nil {
		c.transport.CloseIdleConnections()
	}
}

// Close closes the connections and the group, but not the group's cluster.
func (c *Client) Close() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	if c.Group != nil {
		_ = c.Group.Close()
	}
	c.CloseIdleConnections()
}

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
