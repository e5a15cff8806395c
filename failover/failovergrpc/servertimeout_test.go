package failovergrpc_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// TestServerTimeoutIsRetried checks that an attempt whose server gives up just before the
// AttemptTimeout is retried like a timeout, whatever code the server returns.
func TestServerTimeoutIsRetried(t *testing.T) {
	virtualtime.Test(t, serverTimeoutIsRetried)
}

func serverTimeoutIsRetried(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	for _, code := range []codes.Code{codes.DeadlineExceeded, codes.Internal} {
		hangs := network.server(t, func(ctx context.Context, _ int) error {
			<-ctx.Done()
			return status.Error(code, ctx.Err().Error())
		}, grpc.UnaryInterceptor(retrygrpc.UnaryServerInterceptor))
		c := failover.Config{}
		c.Retry.AttemptTimeout = time.Second
		s := network.setup(t, c, nil, hangs.addr, network.server(t, nil).addr)
		if _, err := s.client.EmptyCall(failovergrpc.WithResend(t.Context()), &testpb.Empty{}); err != nil {
			t.Errorf("%v: %v", code, err)
		}
	}
}
