package failovergrpc_test

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
)

// TestLongClientStreamsOutlastARestart has the only server refuse connections for 3 s, while it finishes
// the streams that it has. Streams take 20 s and get a response only at their end, and the breaker must
// not wait for the end of the first one.
func TestLongClientStreamsOutlastARestart(t *testing.T) {
	const streams = 600
	for _, way := range []string{"Conn", "DialOptions"} {
		inBusyBubble(t, way, func(t *testing.T) {
			var listener atomic.Pointer[bufconn.Listener] // nil while the server is down
			var refused atomic.Int64
			options := []grpc.DialOption{plaintext, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				if l := listener.Load(); l != nil {
					return l.DialContext(ctx)
				}
				refused.Add(1)
				return nil, grouptest.ErrClosedPort
			})}
			g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "passthrough:///a"}}})
			var conn interface {
				grpc.ClientConnInterface
				io.Closer
			}
			var err error
			if way == "Conn" {
				conn, err = failovergrpc.NewClient(g, options...)
			} else {
				conn, err = grpc.NewClient("passthrough:///a", append(options, failovergrpc.DialOptions(g)...)...)
			}
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			before, after := bufconn.Listen(1<<16), bufconn.Listen(1<<16)
			old := startServer(t, before, "a", nil)
			startServer(t, after, "a", nil)
			listener.Store(before)
			time.AfterFunc(30*time.Second, func() {
				listener.Store(nil)
				old.GracefulStop()
			})
			time.AfterFunc(33*time.Second, func() { listener.Store(after) })

			failures := make(chan error, streams)
			var all sync.WaitGroup
			time.Sleep(50 * time.Millisecond) // No stream opens at the instant of the shutdown.
			for range streams {
				all.Go(func() {
					if err := uploadSlowly(t.Context(), testpb.NewTestServiceClient(conn)); err != nil {
						failures <- err
					}
				})
				time.Sleep(100 * time.Millisecond)
			}
			all.Wait()
			if refused.Load() == 0 {
				t.Error("no connection was refused")
			}
			if n := len(failures); n > 0 {
				t.Errorf("%d of %d streams failed, the first with: %v", n, streams, <-failures)
			}
		})
	}
}

// uploadSlowly sends a message every second for 20 s, and waits for the response.
func uploadSlowly(ctx context.Context, client testpb.TestServiceClient) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	stream, err := client.StreamingInputCall(ctx)
	if err != nil {
		return err
	}
	for range 20 {
		if stream.Send(&testpb.StreamingInputCallRequest{Payload: payload(1)}) != nil {
			break // CloseAndRecv returns the cause.
		}
		time.Sleep(time.Second)
	}
	_, err = stream.CloseAndRecv()
	return err
}
