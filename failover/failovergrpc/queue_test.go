package failovergrpc_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// stalling stops responding at some point.
type stalling struct {
	testpb.UnimplementedTestServiceServer
	from time.Time
}

func (s *stalling) EmptyCall(ctx context.Context, _ *testpb.Empty) (*testpb.Empty, error) {
	if time.Sleep(10 * time.Millisecond); time.Now().After(s.from) {
		<-ctx.Done()
	}
	return &testpb.Empty{}, ctx.Err()
}

// TestQueuedCallsAreCancelled checks that calls that wait for capacity end like calls that wait for
// a response. UNAVAILABLE would invite a retry.
func TestQueuedCallsAreCancelled(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, closes := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			l, s := bufconn.Listen(1<<20), grpc.NewServer()
			testpb.RegisterTestServiceServer(s, &stalling{from: time.Now().Add(5 * time.Second)})
			go func() { _ = s.Serve(l) }()
			defer s.Stop()
			g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///a"}}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			conn, err := failovergrpc.NewClient(g, grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var all sync.WaitGroup
			for range 300 {
				time.Sleep(50 * time.Millisecond)
				all.Go(func() {
					if _, err := testpb.NewTestServiceClient(conn).EmptyCall(ctx, &testpb.Empty{}); err != nil && status.Code(err) != codes.Canceled {
						t.Errorf("the connection is closed: %v; %v", closes, err)
					}
				})
			}
			if synctest.Wait(); g.Explain().Waiting == 0 {
				t.Error("no call waits")
			}
			if closes {
				_ = conn.Close()
			} else {
				cancel()
			}
			all.Wait()
		})
	}
}
