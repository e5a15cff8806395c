package failovergrpc_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestRareCalls has a load balancer drop connections after four idle minutes. Infrequent calls use
// new connections, unless the application sets its own idle timeout.
func TestRareCalls(t *testing.T) {
	for name, tc := range map[string]struct {
		opts  []grpc.DialOption
		conns int64
	}{
		"by default":     {nil, 5},
		"as they choose": {[]grpc.DialOption{grpc.WithIdleTimeout(time.Hour)}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l, s := bufconn.Listen(1<<20), grpc.NewServer()
				testpb.RegisterTestServiceServer(s, &pod{names: map[string]int{}})
				go s.Serve(l)
				defer s.Stop()
				var conns atomic.Int64
				dial := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
					conns.Add(1)
					return l.DialContext(ctx)
				})
				g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///a"}}})
				if err != nil {
					t.Fatal(err)
				}
				defer g.Close()
				conn, err := failovergrpc.NewClient(g, append(tc.opts, plaintext, dial)...)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				for range 5 {
					if _, err := testpb.NewTestServiceClient(conn).EmptyCall(t.Context(), &testpb.Empty{}); err != nil {
						t.Error(err)
					}
					time.Sleep(4 * time.Minute)
				}
				if n := conns.Load(); n != tc.conns {
					t.Errorf("%d connections, want %d", n, tc.conns)
				}
			})
		})
	}
}
