// Package interop runs gRPC's interoperability tests, which every implementation must pass. The
// environment variable SEND_BY selects the connection: a failovergrpc.Conn (group), or a plain
// grpc.ClientConn.
package interop

import (
	"context"
	"net"
	"os"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/interop"
	testgrpc "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

// The names are those of doc/interop-test-descriptions.md in gRPC's repository. Cases that need
// credentials, a custom balancer or a long-running server are omitted.
var cases = map[string]func(context.Context, testgrpc.TestServiceClient, ...grpc.CallOption){
	"empty_unary":                 interop.DoEmptyUnaryCall,
	"large_unary":                 interop.DoLargeUnaryCall,
	"client_streaming":            interop.DoClientStreaming,
	"server_streaming":            interop.DoServerStreaming,
	"ping_pong":                   interop.DoPingPong,
	"empty_stream":                interop.DoEmptyStream,
	"timeout_on_sleeping_server":  interop.DoTimeoutOnSleepingServer,
	"cancel_after_begin":          interop.DoCancelAfterBegin,
	"cancel_after_first_response": interop.DoCancelAfterFirstResponse,
	"custom_metadata":             interop.DoCustomMetadata,
	"status_code_and_message":     interop.DoStatusCodeAndMessage,
	"special_status_message":      interop.DoSpecialStatusMessage,
	"unimplemented_method":        unimplementedMethod,
}

// A case that fails ends the process.
func TestInterop(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	testgrpc.RegisterTestServiceServer(s, interop.NewTestServer())
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	conn := connect(t, l.Addr().String())
	for name, run := range cases {
		t.Run(name, func(t *testing.T) { run(t.Context(), testgrpc.NewTestServiceClient(conn)) })
	}
	t.Run("unimplemented_service", func(t *testing.T) {
		interop.DoUnimplementedService(t.Context(), testgrpc.NewUnimplementedServiceClient(conn))
	})
}

func connect(t *testing.T, addr string) grpc.ClientConnInterface {
	creds := grpc.WithTransportCredentials(insecure.NewCredentials())
	if os.Getenv("SEND_BY") != "group" {
		conn, err := grpc.NewClient(addr, creds)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	g, err := failover.New("server", failover.Config{Endpoints: []failover.Endpoint{{URL: addr}}})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := failovergrpc.NewClient(g, creds)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// unimplementedMethod is interop.DoUnimplementedMethod, which takes only a *grpc.ClientConn.
func unimplementedMethod(ctx context.Context, c testgrpc.TestServiceClient, opts ...grpc.CallOption) {
	if _, err := c.UnimplementedCall(ctx, &testgrpc.Empty{}, opts...); status.Code(err) != codes.Unimplemented {
		panic(err)
	}
}
