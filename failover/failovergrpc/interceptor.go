package failovergrpc

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
)

// DialOptions returns options that add a group's retries, budget and circuit breaker to a
// grpc.ClientConn, such as one that an SDK creates. They install both interceptors and a
// stats.Handler that tracks the progress of each attempt, and they disable gRPC's own retries.
//
//	conn, err := grpc.NewClient(target, append(opts, failovergrpc.DialOptions(group)...)...)
//
// The connection keeps its target, credentials and load balancer, so the group needs only one
// endpoint, whose URL is not used. If the group has several endpoints, all attempts still go to the
// connection's target, and an error is logged once: to failover.Config.Logger, or else to the
// standard logger. Use Conn.DialOptions to fail over between endpoints.
//
// Interceptors that are chained after these options run for each attempt. Those that are chained
// before them, or set with grpc.WithUnaryInterceptor or grpc.WithStreamInterceptor, run once for
// each call. Disable any retries that they make, because they multiply with the group's.
//
// If a server sends a second reply to a unary call, the call fails, and gRPC leaves its stream open
// until the server or the call's deadline ends it. Only a Conn can end it sooner.
//
// Use Options.DialOptions to choose which calls are retried, or to assign methods to routes.
func DialOptions(g *failover.Group) []grpc.DialOption { return Options{}.DialOptions(g) }

// Options holds the settings of a Conn for a client that keeps its own connection. The functions
// must be safe for concurrent use. The zero value has the defaults of a Conn.
type Options struct {
	// Resend reports whether calls of a method ("/package.Service/Method") may be executed more
	// than once. See Conn.Resend.
	Resend func(method string) bool

	// RetryCode reports whether a status that the server returned is worth another attempt. See
	// Conn.RetryCode.
	RetryCode func(code codes.Code) bool

	// Route returns the name of the route for a method, or an empty string for none. See
	// Conn.Route.
	Route func(method string) string
}

// DialOptions is like the function DialOptions, with the settings in o.
func (o Options) DialOptions(g *failover.Group) []grpc.DialOption {
	i := newInterceptor(g, o, true)
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(i.unary),
		grpc.WithChainStreamInterceptor(i.stream),
		grpc.WithDisableRetry(),
		grpc.WithStatsHandler(new(statsHandler)),
	}
}

// UnaryClientInterceptor returns an interceptor that sends the unary calls of a grpc.ClientConn
// through a group. Prefer DialOptions, whose stats.Handler shows how far each attempt has come.
// Without the handler, a call counts as sent once gRPC has created a stream for it, even if the
// server refuses that stream, and a retryPolicy makes no call repeatable. Calls that found no
// connection are retried in either case.
//
// Add grpc.WithDisableRetry, or the retryPolicy of a service config applies to each attempt. The
// rules of DialOptions for endpoints and for other interceptors apply here too.
func UnaryClientInterceptor(g *failover.Group) grpc.UnaryClientInterceptor {
	return newInterceptor(g, Options{}, false).unary
}

// StreamClientInterceptor does for streams what UnaryClientInterceptor does for unary calls. Prefer
// DialOptions. Interceptors that are chained after this one see a second call of RecvMsg if a stream
// ends without a message, which confirms that it has not failed.
func StreamClientInterceptor(g *failover.Group) grpc.StreamClientInterceptor {
	return newInterceptor(g, Options{}, false).stream
}

// interceptor sends calls through a group and makes their attempts on the client's own connection.
type interceptor struct {
	group    *failover.Group
	options  Options
	hasStats bool // the connection has a statsHandler
	configs  serviceConfigs
	warned   atomic.Bool // errSeveralEndpoints has been logged
}

func newInterceptor(g *failover.Group, o Options, hasStats bool) *interceptor {
	i := &interceptor{group: g, options: o, hasStats: hasStats}
	if g != nil { // A nil group is accepted until the first call.
		i.checkEndpoints()
	}
	return i
}

var errSeveralEndpoints = errors.New("the group has several endpoints, but every attempt goes to the client's own target; " +
	"to fail over, pass the group to failovergrpc.NewClient and use the DialOptions method of the result")

// checkEndpoints logs once that the group has endpoints that the interceptor cannot reach. Every
// call checks, because an update or a lookup can add endpoints later.
func (i *interceptor) checkEndpoints() {
	if !access.To(i.group).HasSeveralEndpoints() || i.warned.Load() {
		return
	}
	if i.warned.CompareAndSwap(false, true) {
		access.To(i.group).LogError("failovergrpc: calls to "+i.group.Service()+" cannot fail over", errSeveralEndpoints)
	}
}

func (i *interceptor) unary(ctx context.Context, method string, args, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	i.checkEndpoints()
	u := unaryCall{call: i.options.newCall(ctx, i.group, method, opts), args: args, reply: reply, client: cc}
	u.tracked = i.hasStats
	u.invoker = func(a *attempt, _ failover.Endpoint, method string, args, reply any, opts []grpc.CallOption) error {
		a.use(cc)
		return next(a, method, args, reply, cc, opts...)
	}
	if cancel := u.configure(i.configs.of(cc)); cancel != nil {
		defer cancel()
	}
	u.ctx = u.until.Begin(u.ctx, nil, &u.call)
	if i.hasStats {
		u.excludeConnectWait(cc)
		if u.pending != nil {
			u.deferWaiting(func() { u.excludeConnectWait(cc) })
		}
	}
	return u.run()
}

func (i *interceptor) stream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	i.checkEndpoints()
	open := func(o *streamAttempt, _ failover.Endpoint, opts []grpc.CallOption) (grpc.ClientStream, error) {
		o.use(cc)
		o.exposeTimeout()
		return next(o, desc, cc, method, opts...)
	}
	call := i.options.newCall(ctx, i.group, method, opts)
	var release func()
	if stopTimeout := call.configure(i.configs.of(cc)); stopTimeout != nil {
		ctx, cancel := context.WithCancelCause(call.ctx)
		call.ctx = ctx
		release = func() {
			cancel(errStreamEnded)
			stopTimeout()
		}
	}
	s := newStream(call, desc, open)
	s.release = release
	if i.hasStats {
		s.excludeConnectWait()
		if s.pending != nil {
			s.deferWaiting(s.excludeConnectWait)
		}
	}
	return s.start()
}
