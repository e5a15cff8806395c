//go:build linux

package main

import (
	"context"
	"path"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// All tiers serve the same methods.
const (
	serviceName = "tiers.Service"
	readMethod  = "/" + serviceName + "/Read"
	writeMethod = "/" + serviceName + "/Write"
)

// A dependency is what a tier calls for each request: the next tier, or the storage.
type dependency func(ctx context.Context, method string, key int64) error

// remote returns the dependency behind a connection.
func remote(conn grpc.ClientConnInterface) dependency {
	return func(ctx context.Context, method string, key int64) error {
		return conn.Invoke(ctx, method, wrapperspb.Int64(key), &emptypb.Empty{})
	}
}

// newService returns a service that does half of its work before it calls next, and half after.
func newService(work time.Duration, next dependency) *grpc.ServiceDesc {
	service := &grpc.ServiceDesc{ServiceName: serviceName}
	for _, method := range []string{readMethod, writeMethod} {
		handle := func(ctx context.Context, key any) (any, error) {
			if err := ctx.Err(); err != nil {
				return nil, status.FromContextError(err).Err()
			}
			compute(work / 2)
			if err := next(ctx, method, key.(*wrapperspb.Int64Value).GetValue()); err != nil {
				return nil, err
			}
			compute(work / 2)
			return &emptypb.Empty{}, nil
		}
		service.Methods = append(service.Methods, describe(method, handle))
	}
	return service
}

// describe replaces the code that protoc would generate for a method.
func describe(method string, handle grpc.UnaryHandler) grpc.MethodDesc {
	return grpc.MethodDesc{
		MethodName: path.Base(method),
		Handler: func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
			key := &wrapperspb.Int64Value{}
			if err := decode(key); err != nil {
				return nil, err
			}
			if intercept == nil {
				return handle(ctx, key)
			}
			return intercept(ctx, key, &grpc.UnaryServerInfo{FullMethod: method}, handle)
		},
	}
}
