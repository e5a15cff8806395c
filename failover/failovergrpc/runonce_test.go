package failovergrpc_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/outcometest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

const orderMethod = "/shop.Orders/Place"

// entrance is a way to send calls through a group.
type entrance string

const (
	throughConn         entrance = "Conn"
	throughRedirect     entrance = "Conn.DialOptions"
	throughDialOptions  entrance = "DialOptions"
	throughInterceptors entrance = "interceptors"

	throughRetryInterceptor entrance = "retrygrpc" // It bypasses the group.
)

// shop is a server in memory and a group with the default settings in front of it.
type shop struct {
	outcometest.Recorder
	t        *testing.T
	entrance entrance
	listener *bufconn.Listener
	opensAt  time.Time       // it refuses connections before
	config   failover.Config // without endpoints, a Conn gets two that lead to the server
	runs     atomic.Int32
}

// inShop runs a test in virtual time.
func inShop(t *testing.T, name string, e entrance, test func(*testing.T, *shop)) {
	t.Run(name, func(t *testing.T) {
		virtualtime.Test(t, func(t *testing.T) {
			s := &shop{t: t, entrance: e, listener: bufconn.Listen(1 << 16)}
			t.Cleanup(func() { _ = s.listener.Close() })
			test(t, s)
		})
	})
}

// inEachShop runs a test for each entrance to a group.
func inEachShop(t *testing.T, name string, test func(*testing.T, *shop)) {
	for _, e := range []entrance{throughConn, throughRedirect, throughDialOptions, throughInterceptors} {
		inShop(t, name+"/"+string(e), e, test)
	}
}

// serve starts a server whose handlers begin their work as those of generated code do: at once in a
// stream of requests, and otherwise after the request. end concludes a run, which is counted from 1.
func (s *shop) serve(desc *grpc.StreamDesc, end func(run int32, stream grpc.ServerStream) error) {
	server := grpc.NewServer(grpc.WaitForHandlers(true), grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if desc == nil || !desc.ClientStreams {
			if err := stream.RecvMsg(new(testpb.Empty)); err != nil {
				return err
			}
		}
		if err := end(s.runs.Add(1), stream); err != nil {
			return err
		}
		return stream.SendMsg(new(testpb.Empty))
	}))
	go func() { _ = server.Serve(s.listener) }()
	s.t.Cleanup(server.Stop)
}

func failsOnce(err error) func(int32, grpc.ServerStream) error {
	return func(run int32, _ grpc.ServerStream) error {
		if run == 1 {
			return err
		}
		return nil
	}
}

// connect returns a client. The interceptors among opts run for each attempt.
func (s *shop) connect(opts ...grpc.DialOption) grpc.ClientConnInterface {
	const target = "passthrough:///a"
	if s.entrance != throughConn && s.entrance != throughRedirect {
		s.config.Endpoints = []failover.Endpoint{{URL: target}}
	}
	if s.config.Endpoints == nil {
		s.config.Endpoints = []failover.Endpoint{{URL: target}, {URL: "passthrough:///b", Priority: 1}}
	}
	s.config.Breaker.Classify = s.Classify
	g, err := failover.New("orders", s.config)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = g.Close() })
	opts = append(opts, plaintext, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		if time.Now().Before(s.opensAt) {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		return s.listener.DialContext(ctx)
	}))
	switch s.entrance {
	case throughRetryInterceptor:
		opts = append(opts, grpc.WithStreamInterceptor(retrygrpc.StreamClientInterceptor))
	case throughDialOptions:
		opts = append(failovergrpc.DialOptions(g), opts...)
	case throughInterceptors:
		opts = append(opts, grpc.WithDisableRetry(),
			grpc.WithUnaryInterceptor(failovergrpc.UnaryClientInterceptor(g)), grpc.WithStreamInterceptor(failovergrpc.StreamClientInterceptor(g)))
	default:
		conn, err := failovergrpc.NewClient(g, opts...)
		if err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() { _ = conn.Close() })
		if s.entrance == throughConn {
			return conn
		}
		opts = append(conn.DialOptions(), plaintext)
	}
	cc, err := grpc.NewClient(target, opts...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = cc.Close() })
	return cc
}

// wantRuns checks the result of the only call.
func (s *shop) wantRuns(err error, code codes.Code, runs int32) {
	s.t.Helper()
	if status.Code(err) != code || s.runs.Load() != runs {
		s.t.Errorf("the call ran %d times and ended with %v; want %d times and %v", s.runs.Load(), err, runs, code)
	}
}

// wantRetry checks a call whose first run has ended with UNAVAILABLE.
func (s *shop) wantRetry(err error, retried bool) {
	s.t.Helper()
	if retried {
		s.wantRuns(err, codes.OK, 2)
	} else {
		s.wantRuns(err, codes.Unavailable, 1)
	}
}

// callKinds has a description of each kind of stream, and nil for a unary call.
var callKinds = map[string]*grpc.StreamDesc{
	"unary":            nil,
	"server streaming": {ServerStreams: true},
	"client streaming": {ClientStreams: true},
	"bidirectional":    {ServerStreams: true, ClientStreams: true},
}

// order makes a call and waits for the first reply. It sends nothing on a stream of requests.
func order(ctx context.Context, conn grpc.ClientConnInterface, desc *grpc.StreamDesc) error {
	if desc == nil {
		return conn.Invoke(ctx, orderMethod, new(testpb.Empty), new(testpb.Empty))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := conn.NewStream(ctx, desc, orderMethod)
	if err != nil {
		return err
	}
	if !desc.ClientStreams {
		if err := stream.SendMsg(new(testpb.Empty)); err != nil {
			return err
		}
	}
	return stream.RecvMsg(new(testpb.Empty))
}

// marking returns interceptors that replace the context of each attempt.
func marking(change func(context.Context) context.Context) []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, args, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return next(change(ctx), method, args, reply, cc, opts...)
		}),
		grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			return next(change(ctx), desc, cc, method, opts...)
		}),
	}
}

var errStock = status.Error(codes.Unavailable, "the stock service is down")

func TestUnmarkedCallRunsOnce(t *testing.T) {
	throttled, _ := status.New(codes.ResourceExhausted, "too many mails").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Second)})
	for name, err := range map[string]error{
		"UNAVAILABLE":         errStock,
		"RetryInfo":           throttled.Err(),
		"a forwarded refusal": status.Error(codes.Unavailable, "stream terminated by RST_STREAM with error code: REFUSED_STREAM"),
	} {
		for kind, desc := range callKinds {
			inEachShop(t, name+"/"+kind, func(t *testing.T, s *shop) {
				s.serve(desc, failsOnce(err))
				s.wantRuns(order(bounded(t), s.connect(), desc), status.Code(err), 1)
			})
		}
	}
}

func TestUnmarkedCallRunsOnceBehindAProxy(t *testing.T) {
	for kind, desc := range callKinds {
		inEachShop(t, kind, func(t *testing.T, s *shop) {
			proxy := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if desc == nil || !desc.ClientStreams {
					_, _ = io.Copy(io.Discard, r.Body)
				}
				s.runs.Add(1)
				w.WriteHeader(http.StatusBadGateway)
			})}
			proxy.Protocols.SetUnencryptedHTTP2(true)
			go func() { _ = proxy.Serve(s.listener) }()
			t.Cleanup(func() { _ = proxy.Close() })
			s.wantRetry(order(bounded(t), s.connect(), desc), false)
		})
	}
}

func TestWhatAllowsASecondRun(t *testing.T) {
	policy := func(code string) grpc.DialOption {
		return grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "retryPolicy": {"maxAttempts": 2,
			"initialBackoff": "0.1s", "maxBackoff": "1s", "backoffMultiplier": 2, "retryableStatusCodes": ["` + code + `"]}}]}`)
	}
	// marksOther stands for an interceptor that marks a call of its own, such as for a token.
	marksOther := func(mark func(context.Context) context.Context) []grpc.DialOption {
		return marking(func(ctx context.Context) context.Context { _ = mark(ctx); return ctx })
	}
	unmarked := func(ctx context.Context) context.Context { return ctx }
	with, without := failovergrpc.WithResend, failovergrpc.WithoutResend
	for name, tc := range map[string]struct {
		mark          func(context.Context) context.Context
		opts          []grpc.DialOption
		retried, bare bool // with a stats handler, and with only the interceptors
	}{
		"WithResend":                          {with, nil, true, true},
		"WithoutResend in an interceptor":     {with, marking(without), false, false},
		"WithResend in an interceptor":        {unmarked, marking(with), true, false},
		"the caller's WithoutResend":          {without, marking(with), false, false},
		"WithResend for another call":         {unmarked, marksOther(with), false, false},
		"WithoutResend for another call":      {with, marksOther(without), true, false},
		"a retryPolicy":                       {unmarked, []grpc.DialOption{policy("UNAVAILABLE")}, true, false},
		"a retryPolicy for another code":      {unmarked, []grpc.DialOption{policy("ABORTED")}, false, false},
		"a retryPolicy and WithoutResend":     {without, []grpc.DialOption{policy("UNAVAILABLE")}, false, false},
		"a retryPolicy and an attempt's mark": {unmarked, append(marking(without), policy("UNAVAILABLE")), false, false},
	} {
		for kind, desc := range callKinds {
			inEachShop(t, name+"/"+kind, func(t *testing.T, s *shop) {
				s.serve(desc, failsOnce(errStock))
				retried := tc.retried
				if s.entrance == throughInterceptors {
					retried = tc.bare
				}
				s.wantRetry(order(tc.mark(bounded(t)), s.connect(slices.Clone(tc.opts)...), desc), retried)
			})
		}
	}
	inEachShop(t, "a retryPolicy after headers", func(t *testing.T, s *shop) {
		s.serve(nil, func(_ int32, stream grpc.ServerStream) error { _ = stream.SendHeader(nil); return errStock })
		s.wantRetry(order(bounded(t), s.connect(policy("UNAVAILABLE")), nil), false)
	})
}

// The hedge may begin before or after the first attempt has passed its interceptors.
func TestInterceptorForbidsAHedge(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} {
		inEachShop(t, delay.String(), func(t *testing.T, s *shop) {
			s.config.Retry.Hedge = &retry.Hedge{Delay: 10 * time.Millisecond}
			s.serve(nil, func(int32, grpc.ServerStream) error { time.Sleep(time.Second); return nil })
			conn := s.connect(marking(func(ctx context.Context) context.Context {
				time.Sleep(delay)
				return failovergrpc.WithoutResend(ctx)
			})...)
			s.wantRuns(order(resendable(t), conn, nil), codes.OK, 1)
		})
	}
}

// callFor makes ten unmarked calls a second, and returns how many have failed.
func callFor(t *testing.T, d time.Duration, conn grpc.ClientConnInterface, desc *grpc.StreamDesc) int32 {
	nettest.SkipUnderRace(t)
	var calls sync.WaitGroup
	var failed atomic.Int32
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		calls.Go(func() {
			if order(bounded(t), conn, desc) != nil {
				failed.Add(1)
			}
		})
	}
	calls.Wait()
	return failed.Load()
}

func TestUnmarkedCallsWaitOutRefusedConnections(t *testing.T) {
	for kind, desc := range callKinds {
		inEachShop(t, kind, func(t *testing.T, s *shop) {
			s.opensAt = time.Now().Add(5 * time.Second)
			s.serve(desc, failsOnce(nil))
			if failed := callFor(t, 6*time.Second, s.connect(), desc); failed != 0 || s.runs.Load() != 60 {
				t.Errorf("%d of 60 calls failed, and %d ran", failed, s.runs.Load())
			}
		})
	}
}

// Once the outage is known, new calls wait in the client, where they are not lost.
func TestUnmarkedCallsWaitWhileAServerIsUnavailable(t *testing.T) {
	inEachShop(t, "unary", func(t *testing.T, s *shop) {
		s.config.Endpoints = []failover.Endpoint{{URL: "passthrough:///a"}}
		from := time.Now().Add(2 * time.Second)
		s.serve(nil, func(int32, grpc.ServerStream) error {
			if since := time.Since(from); since >= 0 && since < 3*time.Second {
				return errStock
			}
			return nil
		})
		failed := callFor(t, 6*time.Second, s.connect(), nil)
		t.Logf("%d of the 30 calls in the outage failed", failed)
		if failed > 15 || s.runs.Load() != 60 {
			t.Errorf("%d of 60 calls failed, and there were %d runs", failed, s.runs.Load())
		}
	})
}

func TestSecondReplyIsAFailure(t *testing.T) {
	inEachShop(t, "unary", func(t *testing.T, s *shop) {
		ended := make(chan struct{})
		s.serve(nil, func(_ int32, stream grpc.ServerStream) error {
			defer close(ended)
			_, _ = stream.SendMsg(new(testpb.Empty)), stream.SendMsg(new(testpb.Empty))
			<-stream.Context().Done()
			return nil
		})
		s.wantRuns(order(t.Context(), s.connect(), nil), codes.Internal, 1)
		s.Want(t, failure)
		if s.entrance == throughDialOptions || s.entrance == throughInterceptors {
			return // Only the owner of the connection can end the stream.
		}
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Error("the stream is still open")
		}
	})
}
