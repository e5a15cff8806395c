package failovergrpc_test

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry/priority"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// TestClassThroughTiers checks that the criticality of a call reaches the last of three servers,
// and that an external client cannot raise it.
func TestClassThroughTiers(t *testing.T) {
	inside := func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
		return h(priority.Trust(ctx, priority.CriticalPlus), req)
	}
	below := func(s *server) func(context.Context) error {
		up := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: s.addr, Internal: true}}}, nil)
		return func(ctx context.Context) error { return first(up.client.EmptyCall(ctx, &testpb.Empty{})) }
	}
	var class priority.Class
	bank := below(newServer(t, func(ctx context.Context, _ int) error {
		class = priority.Of(ctx)
		return nil
	}, grpc.ChainUnaryInterceptor(inside, retrygrpc.UnaryServerInterceptor)))
	payments := below(newServer(t, func(ctx context.Context, _ int) error { return bank(ctx) },
		grpc.ChainUnaryInterceptor(inside, retrygrpc.UnaryServerInterceptor)))
	var own priority.Class
	front := newServer(t, func(ctx context.Context, _ int) error { return payments(priority.With(ctx, own)) },
		grpc.UnaryInterceptor(retrygrpc.UnaryServerInterceptor))
	outside := testpb.NewTestServiceClient(plain(t, front.addr))

	for _, tc := range []struct {
		own    priority.Class
		claims string
		want   priority.Class
	}{
		{priority.CriticalPlus, "", priority.CriticalPlus},
		{priority.Sheddable, "", priority.Sheddable},
		{priority.Critical, "critical-plus", priority.Critical},
		{priority.CriticalPlus, "critical-plus", priority.CriticalPlus},
		{priority.Sheddable, "critical-plus", priority.Sheddable},
		{priority.CriticalPlus, "sheddable-plus", priority.SheddablePlus},
	} {
		own = tc.own
		ctx := bounded(t)
		if tc.claims != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, retrygrpc.Priority, tc.claims)
		}
		if _, err := outside.EmptyCall(ctx, &testpb.Empty{}); err != nil || class != tc.want {
			t.Errorf("a call that the front makes %v, claiming %q, arrives as %v (%v), want %v", tc.own, tc.claims, class, err, tc.want)
		}
	}
}
