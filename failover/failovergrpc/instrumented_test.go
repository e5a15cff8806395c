package failovergrpc_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// spanRecorder is a stats.Handler that records the end of each attempt, where otelgrpc ends its
// span.
type spanRecorder struct {
	mu   sync.Mutex
	ends []*stats.End
}

func (*spanRecorder) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*spanRecorder) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*spanRecorder) HandleConn(context.Context, stats.ConnStats)                       {}

func (r *spanRecorder) HandleRPC(_ context.Context, event stats.RPCStats) {
	if end, ok := event.(*stats.End); ok {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.ends = append(r.ends, end)
	}
}

// A client span has the duration and the status of its attempt: it includes no backoff, and an
// attempt timeout is DEADLINE_EXCEEDED.
func TestClientSpans(t *testing.T) {
	const latency, timeout = 30 * time.Millisecond, 100 * time.Millisecond
	for _, tc := range []struct {
		name                 string
		stream, unresponsive bool
		code                 codes.Code
		duration             time.Duration
	}{
		{"unary call fails", false, false, codes.Unavailable, latency},
		{"stream fails", true, false, codes.Unavailable, latency},
		{"unary call times out", false, true, codes.DeadlineExceeded, timeout},
		{"stream times out", true, true, codes.DeadlineExceeded, timeout},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				listener := bufconn.Listen(1 << 16)
				defer listener.Close()
				if !tc.unresponsive {
					server := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
						time.Sleep(latency)
						return status.Error(codes.Unavailable, "busy")
					}))
					go func() { _ = server.Serve(listener) }()
					defer server.Stop()
				}
				group, err := failover.New("svc", failover.Config{
					Endpoints: []failover.Endpoint{{URL: "passthrough:///memory"}},
					Retry:     retry.Policy{MaxAttempts: 2, BaseDelay: time.Second, AttemptTimeout: timeout},
					Queue:     failover.QueueConfig{MaxWait: -1},
				})
				if err != nil {
					t.Fatal(err)
				}
				defer group.Close()
				var recorder spanRecorder
				conn, err := failovergrpc.NewClient(group, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStatsHandler(&recorder),
					grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
				if err != nil {
					t.Fatal(err)
				}
				var stream grpc.ClientStream
				if !tc.stream {
					err = conn.Invoke(failovergrpc.WithResend(t.Context()), "/test.Service/Method", new(emptypb.Empty), new(emptypb.Empty))
				} else if stream, err = conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, "/test.Service/Method"); err == nil {
					err = stream.RecvMsg(new(emptypb.Empty))
				}
				_ = conn.Close()
				if status.Code(err) != tc.code || len(recorder.ends) != 2 {
					t.Errorf("the call ended with %v after %d attempts", err, len(recorder.ends))
				}
				for _, end := range recorder.ends {
					if d := end.EndTime.Sub(end.BeginTime); d != tc.duration || status.Code(end.Error) != tc.code {
						t.Errorf("a span ended after %v with %v; want %v and %v", d, end.Error, tc.duration, tc.code)
					}
				}
			})
		})
	}
}
