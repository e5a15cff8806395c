package failovergrpc_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// connTo returns a Conn to a server in memory that runs handle for every method, after its first message.
func connTo(t *testing.T, policy retry.Policy, handle func(grpc.ServerStream) error, opts ...grpc.DialOption) *failovergrpc.Conn {
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		if err := s.RecvMsg(new(emptypb.Empty)); err != nil {
			return err
		}
		return handle(s)
	}))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	dial := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) })
	g := grouptest.New(t, failover.Config{Endpoints: memoryEndpoints("a"), Retry: policy})
	conn, err := failovergrpc.NewClient(g, append(opts, plaintext, dial)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = conn.Close(), g.Close() })
	return conn
}

// openStream opens a stream, and sends its only message.
func openStream(ctx context.Context, t *testing.T, conn *failovergrpc.Conn, desc *grpc.StreamDesc) grpc.ClientStream {
	s, err := conn.NewStream(ctx, desc, "/shop.Stock/Watch")
	if err != nil {
		t.Fatal(err)
	}
	_ = s.SendMsg(new(emptypb.Empty)) // RecvMsg returns any error.
	_ = s.CloseSend()
	return s
}

func TestRelayedStreamOutlastsTheTimeoutOfTheHandlersClient(t *testing.T) {
	for _, policy := range []retry.Policy{{}, {AttemptTimeout: time.Minute}} {
		virtualtime.Test(t, func(t *testing.T) {
			conn := connTo(t, policy, func(s grpc.ServerStream) error {
				for range 10 {
					if err := s.SendMsg(new(emptypb.Empty)); err != nil {
						return err
					}
					time.Sleep(time.Second)
				}
				return nil
			})
			relay := retryhttp.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				s := openStream(r.Context(), t, conn, &grpc.StreamDesc{ServerStreams: true})
				for s.RecvMsg(new(emptypb.Empty)) == nil {
					_, _ = io.WriteString(w, "x")
				}
			}))
			request, response := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), httptest.NewRecorder()
			request.Header.Set(retryhttp.Timeout, "2000")
			relay.ServeHTTP(response, request)
			if got := response.Body.Len(); got != 10 {
				t.Errorf("%v: %d of 10 messages were relayed", policy, got)
			}
		})
	}
}

func TestWithDisableRetryRemovesTheMarkOfARetryPolicy(t *testing.T) {
	const policy = `{"methodConfig":[{"name":[{}],"retryPolicy":{"maxAttempts":2,"initialBackoff":"1s","maxBackoff":"1s","backoffMultiplier":1,"retryableStatusCodes":["UNAVAILABLE"]}}]}`
	for want, option := range map[int32]grpc.DialOption{1: grpc.WithDisableRetry(), 2: grpc.EmptyDialOption{}} {
		virtualtime.Test(t, func(t *testing.T) {
			var runs atomic.Int32
			conn := connTo(t, retry.Policy{MaxAttempts: 2}, func(grpc.ServerStream) error {
				runs.Add(1)
				return status.Error(codes.Unavailable, "a dependency is down")
			}, grpc.WithDefaultServiceConfig(policy), option)
			_ = conn.Invoke(t.Context(), "/shop.Stock/Take", new(emptypb.Empty), new(emptypb.Empty))
			if got := runs.Load(); got != want {
				t.Errorf("the write has run %d times, want %d", got, want)
			}
		})
	}
}

// The race detector checks that gRPC has written the trailer before the retry loop reads it.
func TestSecondReplyEndsAClientStream(t *testing.T) {
	conn := connTo(t, retry.Policy{AttemptTimeout: time.Minute}, func(s grpc.ServerStream) error {
		_ = s.SendMsg(new(emptypb.Empty))
		_ = s.SendMsg(new(emptypb.Empty))
		<-s.Context().Done()
		return nil
	})
	for range 5 {
		s := openStream(t.Context(), t, conn, &grpc.StreamDesc{ClientStreams: true})
		if err := s.RecvMsg(new(emptypb.Empty)); status.Code(err) != codes.Internal {
			t.Errorf("got %v, want the code Internal", err)
		}
	}
}
