package failovergrpc_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func sendReply(_ any, s grpc.ServerStream) error {
	return s.SendMsg(&testpb.SimpleResponse{Payload: payload(100)})
}

// withHealthyStandby returns a group with default settings and its client.
func withHealthyStandby(t *testing.T, primary grpc.StreamHandler) (*failover.Group, testpb.TestServiceClient) {
	listeners := map[string]*bufconn.Listener{}
	for name, handle := range map[string]grpc.StreamHandler{"a": primary, "b": sendReply} {
		listener := bufconn.Listen(1 << 16)
		listeners[name] = listener
		server := grpc.NewServer(grpc.WaitForHandlers(true), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
			time.Sleep(5 * time.Millisecond)
			return handle(nil, s)
		}))
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
	}
	g, err := failover.New("svc", failover.Config{
		Endpoints: []failover.Endpoint{{URL: "passthrough:///a"}, {URL: "passthrough:///b", Priority: 1}},
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	conn, err := failovergrpc.NewClient(g, plaintext, grpc.WithContextDialer(func(ctx context.Context, name string) (net.Conn, error) {
		return listeners[name].DialContext(ctx)
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return g, testpb.NewTestServiceClient(conn)
}

func readWholeStream(ctx context.Context, c testpb.TestServiceClient) error {
	s, err := c.StreamingOutputCall(ctx, new(testpb.StreamingOutputCallRequest))
	for err == nil {
		_, err = s.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func unaryWith(opts ...grpc.CallOption) func(context.Context, testpb.TestServiceClient) error {
	return func(ctx context.Context, c testpb.TestServiceClient) error {
		_, err := c.UnaryCall(ctx, &testpb.SimpleRequest{Payload: payload(100)}, opts...)
		return err
	}
}

func TestEachErrorIsCountedAndOnlyTheServersMoveCalls(t *testing.T) {
	const calls = 40
	exhausted := func(any, grpc.ServerStream) error { return status.Error(codes.ResourceExhausted, "quota") }
	afterHeaders := func(_ any, s grpc.ServerStream) error {
		_ = s.SendHeader(nil)
		return exhausted(nil, s)
	}
	cuts := func(code codes.Code) grpc.StreamHandler {
		return func(_ any, s grpc.ServerStream) error {
			_ = sendReply(nil, s)
			time.Sleep(50 * time.Millisecond)
			return status.Error(code, "cut")
		}
	}
	for name, c := range map[string]struct {
		primary grpc.StreamHandler
		call    func(context.Context, testpb.TestServiceClient) error
		moves   bool
	}{
		"exhausted":               {exhausted, unaryWith(), true},
		"exhausted after headers": {afterHeaders, unaryWith(), true},
		"exhausted stream":        {exhausted, readWholeStream, true},
		"cut stream":              {cuts(codes.Unavailable), readWholeStream, true},
		"quota ends a stream":     {cuts(codes.ResourceExhausted), readWholeStream, false},
		"large request":           {sendReply, unaryWith(grpc.MaxCallSendMsgSize(1)), false},
		"large response":          {sendReply, unaryWith(grpc.MaxCallRecvMsgSize(1)), false},
		"unknown compressor":      {sendReply, unaryWith(grpc.UseCompressor("unknown")), false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g, client := withHealthyStandby(t, c.primary)
				lost := uint64(0)
				for range calls {
					if c.call(t.Context(), client) != nil {
						lost++
					}
					if got := g.Status().Calls; lost <= 5 && got.Failed != lost { // Later ones outlast the window.
						t.Fatalf("%d calls have failed, but the status has %+v", lost, got)
					}
					time.Sleep(300 * time.Millisecond)
				}
				if c.moves && lost > calls/2 {
					t.Errorf("%d of %d calls failed beside a healthy standby", lost, calls)
				}
				if cause := g.Status().Cause; (cause != "") != c.moves {
					t.Errorf("the cause is %q", cause)
				}
			})
		})
	}
}
