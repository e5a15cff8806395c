package failovergrpc_test

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// TestBadPodBehindOneAddress has connections to one address lead to several pods in turn, of which
// the first fails all calls. Calls leave that pod with a breaker's probe, or else after several
// failures.
func TestBadPodBehindOneAddress(t *testing.T) {
	t.Parallel()
	for name, b := range map[string]breaker.Config{
		"breaker":    {ConsecutiveFailures: 3, OpenTimeout: 10 * time.Millisecond},
		"no breaker": {ConsecutiveFailures: 1e6, MinRequests: -1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bad := newServer(t, func(context.Context, int) error { return status.Error(codes.Unavailable, "no database") })
			pods := []string{bad.addr, newServer(t, nil).addr}
			var dials atomic.Int64
			dial := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", pods[min(dials.Add(1), 2)-1])
			})
			s := newSetup(t, failover.Config{Breaker: b, Retry: retry.Policy{MaxAttempts: 1}}, []grpc.DialOption{dial}, "passthrough:///pods")
			ctx := bounded(t)
			for n := 0; ; n++ {
				var err error
				if n%2 == 0 {
					_, err = s.client.EmptyCall(ctx, &testpb.Empty{})
				} else if st, failed := s.client.FullDuplexCall(ctx); failed != nil {
					err = failed
				} else if _ = st.CloseSend(); true {
					if _, err = st.Recv(); err == io.EOF {
						err = nil
					}
				}
				if err == nil {
					break
				}
				if ctx.Err() != nil {
					t.Fatalf("after %d calls: %v", n, err)
				}
				<-time.After(10 * time.Millisecond)
			}
			if n := dials.Load(); n > 3 {
				t.Errorf("%d connections", n)
			}
		})
	}
}
