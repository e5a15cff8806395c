package golden

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

func (s scenario) usesGRPC() bool { return strings.HasPrefix(s.kind, "grpc-") }

// grpcClient starts a real gRPC server in memory for each host. The health service stands in for
// any other, and a request carries the number of its call.
func (s scenario) grpcClient(t *testing.T, group *failover.Group, servers *servers) func(context.Context) error {
	t.Helper()
	t.Cleanup(func() { time.Sleep(time.Second) }) // Handlers end after their servers.
	listeners := map[string]*bufconn.Listener{}
	for _, host := range []string{"a", "b", "c"} {
		listener := bufconn.Listen(1 << 16)
		listeners[host] = listener
		server := grpc.NewServer()
		pb.RegisterHealthServer(server, grpcServer{servers: servers, host: host})
		go server.Serve(listener)
		t.Cleanup(server.Stop)
	}
	dial := func(ctx context.Context, host string) (net.Conn, error) { return listeners[host].DialContext(ctx) }
	conn, err := failovergrpc.NewClient(group, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.Resend = func(string) bool { return true }
	client := pb.NewHealthClient(conn)
	return func(ctx context.Context) error {
		req := &pb.HealthCheckRequest{Service: strconv.FormatUint(callOf(ctx).number, 10)}
		if s.kind == "grpc-stream" {
			return readStream(ctx, client, req)
		}
		if s.kind == "grpc-write" {
			ctx = failovergrpc.WithoutResend(ctx)
		}
		_, err := client.Check(ctx, req)
		return err
	}
}

func readStream(ctx context.Context, client pb.HealthClient, req *pb.HealthCheckRequest) error {
	stream, err := client.Watch(ctx, req)
	for err == nil {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// grpcServer responds as the model of its host does.
type grpcServer struct {
	pb.UnimplementedHealthServer
	servers *servers
	host    string
}

var grpcCodes = map[int]codes.Code{
	http.StatusOK:                  codes.OK,
	http.StatusTooManyRequests:     codes.ResourceExhausted,
	http.StatusInternalServerError: codes.Internal,
	http.StatusServiceUnavailable:  codes.Unavailable,
}

func (g grpcServer) Check(ctx context.Context, r *pb.HealthCheckRequest) (*pb.HealthCheckResponse, error) {
	number, err := strconv.Atoi(r.GetService())
	if err != nil {
		return nil, err
	}
	// The client ends an attempt. The server's copy of its deadline could fire at the same instant.
	served, cancel := context.WithCancel(context.WithValue(context.WithoutCancel(ctx), callKey{}, g.servers.call(number)))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(time.Millisecond, cancel) })()
	req, err := http.NewRequestWithContext(served, http.MethodGet, "http://"+g.host, nil)
	if err != nil {
		return nil, err
	}
	resp, err := g.servers.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return &pb.HealthCheckResponse{}, status.Error(grpcCodes[resp.StatusCode], "")
}

func (g grpcServer) Watch(r *pb.HealthCheckRequest, stream grpc.ServerStreamingServer[pb.HealthCheckResponse]) error {
	resp, err := g.Check(stream.Context(), r)
	if err != nil {
		return err
	}
	return stream.Send(resp)
}
