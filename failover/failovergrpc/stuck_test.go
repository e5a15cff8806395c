package failovergrpc_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

// The endpoint a hangs from 2 s on.
func TestOnlyMarkedCallsLeaveAHang(t *testing.T) {
	unmarked := func(ctx context.Context) context.Context { return ctx }
	for name, c := range map[string]struct {
		caller, interceptor func(context.Context) context.Context
		moves               bool
	}{
		"marked":                      {failovergrpc.WithResend, unmarked, true},
		"unmarked":                    {unmarked, unmarked, false},
		"forbidden by an interceptor": {failovergrpc.WithResend, failovergrpc.WithoutResend, false},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			onset := time.Now().Add(2 * time.Second)
			servers := grpc.WithUnaryInterceptor(func(ctx context.Context, _ string, _, _ any, cc *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
				latency := 20 * time.Millisecond
				if strings.HasSuffix(cc.Target(), "/a") && time.Now().After(onset) {
					latency = time.Hour
				}
				err := calltest.Sleep(c.interceptor(ctx), latency)
				if err == context.Canceled && !c.moves {
					t.Error("a call was cancelled")
				}
				return status.FromContextError(err).Err()
			})
			s := newSetup(t, failover.Config{}, []grpc.DialOption{servers}, "passthrough:///a", "passthrough:///b")
			failed := calltest.Failures(160, 50*time.Millisecond, 6*time.Second, func(ctx context.Context) error {
				_, err := s.client.UnaryCall(c.caller(ctx), &testpb.SimpleRequest{})
				return err
			})
			if moved := failed == 0; moved != c.moves {
				t.Errorf("%d calls have failed", failed)
			}
		})
	}
}
