package main

import (
	"context"
	"net"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// server is one endpoint. It implements gRPC's own test service, which needs no .proto file.
type server struct {
	testpb.UnimplementedTestServiceServer
	name, addr string
	grpc       *grpc.Server
}

// start serves at addr. The interceptor gives the server the attempt number of each call, and lets
// it signal to clients that a retry would be useless.
func (s *server) start() error {
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", s.addr)
	if err != nil {
		return err
	}
	g := grpc.NewServer(grpc.ChainUnaryInterceptor(retrygrpc.UnaryServerInterceptor))
	testpb.RegisterTestServiceServer(g, s)
	s.addr, s.grpc = l.Addr().String(), g
	go func() { _ = g.Serve(l) }()
	return nil
}

func (s *server) stop() { s.grpc.Stop() }

// UnaryCall responds with the server's name.
func (s *server) UnaryCall(context.Context, *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	return &testpb.SimpleResponse{ServerId: s.name}, nil
}
