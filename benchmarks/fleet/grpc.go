package main

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// connectGRPC leaves the reconnection backoff at the default of grpc-go or of failovergrpc.
func connectGRPC(s *server, g *failover.Group) (caller, func(), error) {
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return s.dial(ctx, noCall) }
	if g == nil {
		conn, err := grpc.NewClient(s.Addr, testbed.Plaintext(), grpc.WithContextDialer(dial))
		if err != nil {
			return nil, nil, err
		}
		return grpcCaller(conn), func() { _ = conn.Close() }, nil
	}
	conn, err := testbed.Dial(g, grpc.WithContextDialer(dial))
	if err != nil {
		return nil, nil, err
	}
	return grpcCaller(conn), func() { _ = conn.Close() }, nil
}

func grpcCaller(conn grpc.ClientConnInterface) caller {
	return func(ctx context.Context) error { return testbed.Check(ctx, conn, callIDFrom(ctx).String()) }
}

func retryableGRPC(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}
