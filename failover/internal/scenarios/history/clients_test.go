package history

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// newClient returns the function that makes a call through a group, and one that closes its connections.
func (p *program) newClient(g *failover.Group) (call func(context.Context) error, closeClient func()) {
	switch p.entry {
	case "gRPC":
		return p.grpcClient(g)
	case "HTTP":
		return p.httpClient(g), func() {}
	}
	return p.doClient(g), func() {}
}

func (p *program) doClient(g *failover.Group) func(context.Context) error {
	return func(ctx context.Context) error {
		return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
			code, err := p.servers.serve(ctx, strings.TrimPrefix(e.URL, "http://"))
			if err == nil {
				err = statusError(code)
			}
			if p.writes && !errors.Is(err, errRefused) {
				return retry.Permanent(err)
			}
			return err
		})
	}
}

func (p *program) httpClient(g *failover.Group) func(context.Context) error {
	transport := failoverhttp.NewTransport(g, p.servers).Only("service.test")
	method := http.MethodGet
	if p.writes {
		method = http.MethodPost
	}
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, method, "http://service.test", nil)
		if err != nil {
			return err
		}
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		return statusError(resp.StatusCode)
	}
}

func (s *servers) RoundTrip(req *http.Request) (*http.Response, error) {
	code, err := s.serve(req.Context(), req.URL.Host)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: code, Header: http.Header{}, Body: http.NoBody, Request: req}, nil
}

func statusError(code int) error {
	if code == http.StatusOK {
		return nil
	}
	return fmt.Errorf("status %d", code)
}

// grpcClient starts a real server in memory, which stands in for all hosts.
func (p *program) grpcClient(g *failover.Group) (call func(context.Context) error, closeClient func()) {
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer()
	pb.RegisterHealthServer(server, grpcServer{servers: p.servers})
	go server.Serve(listener)
	dial := func(ctx context.Context, host string) (net.Conn, error) {
		return p.servers.connect(host, func() (net.Conn, error) { return listener.DialContext(ctx) })
	}
	conn, err := failovergrpc.NewClient(g, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))
	p.check(err)
	conn.Resend = func(string) bool { return true }
	call = func(ctx context.Context) error {
		if p.writes {
			ctx = failovergrpc.WithoutResend(ctx)
		}
		_, err := pb.NewHealthClient(conn).Check(ctx, &pb.HealthCheckRequest{})
		return err
	}
	return call, func() {
		conn.Close()
		server.Stop()
	}
}

// grpcServer responds as the model does. The health service stands in for any other.
type grpcServer struct {
	pb.UnimplementedHealthServer
	servers *servers
}

var grpcCodes = map[int]codes.Code{
	http.StatusOK:                  codes.OK,
	http.StatusNotFound:            codes.NotFound,
	http.StatusTooManyRequests:     codes.ResourceExhausted,
	http.StatusInternalServerError: codes.Internal,
	http.StatusServiceUnavailable:  codes.Unavailable,
}

func (s grpcServer) Check(ctx context.Context, _ *pb.HealthCheckRequest) (*pb.HealthCheckResponse, error) {
	code, err := s.servers.serve(ctx, metadata.ValueFromIncomingContext(ctx, ":authority")[0])
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	return &pb.HealthCheckResponse{}, status.Error(grpcCodes[code], "")
}
