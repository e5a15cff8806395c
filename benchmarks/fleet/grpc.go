package main

import (
	"context"
	"net"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

// healthService adapts a server to gRPC. Using the health service avoids a .proto file.
type healthService struct {
	healthpb.UnimplementedHealthServer
	server *server
}

func (h healthService) Check(ctx context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	switch h.server.handle(ctx, parseCallID(r.GetService())) {
	case http.StatusOK:
		return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
	case http.StatusServiceUnavailable:
		return nil, status.Error(codes.Unavailable, "injected fault")
	case http.StatusGatewayTimeout:
		return nil, status.Error(codes.DeadlineExceeded, "the request timed out")
	default:
		return nil, status.Error(codes.Internal, "injected fault")
	}
}

func serveGRPC(s *server, l net.Listener) func() {
	g, done := grpc.NewServer(), make(chan struct{})
	healthpb.RegisterHealthServer(g, healthService{server: s})
	go func() { defer close(done); _ = g.Serve(l) }()
	return func() { g.Stop(); <-done }
}

// connectGRPC leaves the reconnection backoff at the default of grpc-go or of failovergrpc.
func connectGRPC(s *server, g *failover.Group) (caller, func(), error) {
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return s.dial(ctx, noCall) }
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial),
	}
	if g == nil {
		conn, err := grpc.NewClient(s.addr, options...)
		if err != nil {
			return nil, nil, err
		}
		return grpcCaller(conn), func() { _ = conn.Close() }, nil
	}
	conn, err := failovergrpc.NewClient(g, options...)
	if err != nil {
		return nil, nil, err
	}
	conn.Resend = func(string) bool { return true } // The call is idempotent, like a GET.
	return grpcCaller(conn), func() { _ = conn.Close() }, nil
}

func grpcCaller(conn grpc.ClientConnInterface) caller {
	c := healthpb.NewHealthClient(conn)
	return func(ctx context.Context) error {
		_, err := c.Check(ctx, &healthpb.HealthCheckRequest{Service: callIDFrom(ctx).String()})
		return err
	}
}

func retryableGRPC(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}
