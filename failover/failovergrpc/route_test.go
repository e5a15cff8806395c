package failovergrpc_test

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
)

// TestRouteByMethod checks that a broken method does not affect the others.
func TestRouteByMethod(t *testing.T) {
	srv := newServer(t, func(ctx context.Context, _ int) error {
		if m, _ := grpc.Method(ctx); m == testpb.TestService_UnaryCall_FullMethodName {
			return status.Error(codes.Internal, "column vat_rate does not exist")
		}
		return nil
	})
	s := newSetup(t, failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 5}}, nil, srv.addr)
	s.conn.Route = func(method string) string {
		if method == testpb.TestService_UnaryCall_FullMethodName {
			return "reports"
		}
		return ""
	}
	var err error
	for range 20 {
		_, err = s.client.UnaryCall(bounded(t), &testpb.SimpleRequest{})
	}
	var open *breaker.OpenError
	if !errors.As(err, &open) || open.Service != "svc/reports" {
		t.Errorf("a method that always fails: %v", err)
	}
	if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
		t.Errorf("another method: %v", err)
	}
}
