package failovergrpc

import (
	"context"

	"google.golang.org/grpc"
)

// DialOptions returns options that redirect all calls of another grpc.ClientConn to c. With them, a
// client that accepts only dial options fails over between the group's endpoints, and follows
// c.Resend, c.RetryCode and c.Route.
//
//	conn, err := failovergrpc.NewClient(group, grpc.WithTransportCredentials(creds))
//	client, err := sdk.New(target, conn.DialOptions()...)
//
// The client's interceptors and call options still apply, as described for the function
// DialOptions. Its connection carries no calls, however, so its target, transport credentials,
// grpc.WithPerRPCCredentials, keepalive, stats handlers and service config have no effect. Pass
// those that the calls need to NewClient. If the client keeps its credentials to itself, or dials
// particular servers with the same options, use the function DialOptions instead.
//
// Closing the client does not end its calls. Close c as well.
func (c *Conn) DialOptions() []grpc.DialOption {
	// The links get these interceptors only on demand, because a longer chain costs gRPC an
	// allocation for each call.
	c.redirects.Do(func() {
		c.links.addOptions(grpc.WithChainUnaryInterceptor(resumeUnary), grpc.WithChainStreamInterceptor(resumeStream))
	})
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(c.redirectUnary), grpc.WithChainStreamInterceptor(c.redirectStream)}
}

func (c *Conn) redirectUnary(ctx context.Context, method string, args, reply any, _ *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return c.unary(ctx, method, args, reply, next, opts)
}

func (c *Conn) redirectStream(ctx context.Context, desc *grpc.StreamDesc, _ *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.stream(ctx, desc, method, next, opts)
}

// resumeUnary is the last interceptor of a link. For a redirected call it runs the interceptors
// that the client has chained after the redirection, which may add credentials, for example. That
// chain ends in gRPC's own invoker, which sends the call on the connection that it is given.
func resumeUnary(ctx context.Context, method string, args, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if a, ok := ctx.Value(attemptKey{}).(*attempt); ok && a.call.nextInvoker != nil {
		next = a.call.nextInvoker
	}
	return next(ctx, method, args, reply, cc, opts...)
}

// resumeStream does for streams what resumeUnary does for unary calls.
func resumeStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if a, ok := ctx.Value(attemptKey{}).(*attempt); ok && a.call.nextStreamer != nil {
		next = a.call.nextStreamer
	}
	return next(ctx, desc, cc, method, opts...)
}
